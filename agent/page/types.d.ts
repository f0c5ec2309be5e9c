/* The types that the modules share. `Operations` is generated from the Python models by tests/unit/agent/page/operation_types.py. */

declare const cockpit: {
    channel(options: object): EventTarget & { send(data: Uint8Array): void, close(problem?: string): void };
    jump(path: string): void;
    transport: { csrf_token: string, uri(suffix: string): string };
    manifests?: Record<string, object>;
};

type Result<Name extends keyof Operations> = Operations[Name]["result"];
type Task = Result<"task.show">;
type Message = NonNullable<Task["progress"]>;
type Failure = Error & { where?: string | null, hint?: string | null, code?: string };
type Role = "viewer" | "operator" | "administrator";
/** What `h` accepts as a child. */
type Child = Node | string | false | null | undefined | Child[];
/** The state of a source of core/store.js. */
type State<Value> = { value: Value | undefined, error: Failure | null, loading: boolean };
type CallOptions = { node?: string, signal?: AbortSignal, onMessage?: (message: Message) => void, onTask?: (id: string) => void };

interface Guest {
    id: string;
    kind: "vm" | "container";
    name: string;
    node: string;
    state: string;
    tags: string[];
    addresses: string[];
    template?: boolean;
    ha: object | null;
}

interface ClusterNode {
    name: string;
    state: string;
    isLocal: boolean;
    online: boolean;
}

interface Column<Row> {
    title: string;
    cell(row: Row): Child;
    sort?(row: Row): string | number;
    kind?: string;
    heading?: Child;
}

interface MenuItem {
    name?: string;
    id?: string;
    title: string;
    danger?: boolean;
    run(): unknown;
}

type Choice = string | { value: string, label: string, disabled?: boolean };
type Values = Record<string, any>;
type Step = { operation: string, request: object, node?: string, command?: [string, object?] };
type OrOfValues<Value> = Value | ((values: Values) => Value);

/** docs/development.md describes the properties of forms and fields. */
interface Field {
    name?: string;
    label?: string;
    options?: Choice[];
    sets?: string[];
    validate?(value: any, values: Values): string | false;
    [property: string]: unknown;
}

interface Form {
    title: string;
    text?: OrOfValues<Child>;
    submit?: OrOfValues<string>;
    success?: OrOfValues<string>;
    danger?: OrOfValues<string | false>;
    confirm?: string;
    edit?: boolean;
    fields?: OrOfValues<(Field | false | undefined)[]>;
    operation?: keyof Operations;
    node?: OrOfValues<string>;
    request?: ((values: Values, changed: Values) => object) | Record<string, unknown>;
    command?: [string, object?] | ((request: Values, values: Values) => [string, object?]);
    steps?(values: Values, changed: Values): (Step | false)[];
    run?(values: Values, options: CallOptions): Promise<unknown>;
    result?(result: any): Child;
}
