/* The values of a form, and the calls that follow from them. This module needs no browser. */

const UNITS = { K: 2 ** 10, M: 2 ** 20, G: 2 ** 30, T: 2 ** 40 };

/* A size as the command line accepts it, such as 4G. */
export function sizeWord(bytes) {
    if (bytes === undefined || bytes === null)
        return undefined;
    const unit = Object.keys(UNITS).findLast(name => bytes > 0 && bytes % UNITS[name] === 0);
    return unit ? `${bytes / UNITS[unit]}${unit}` : String(bytes);
}

/* A property of a form may be a function of the values. */
export function resolve(property, ...values) {
    return typeof property === "function" ? property(...values) : property;
}

export function listOptions(field) {
    return (field.options ?? []).map(one => typeof one === "object" ? one : { value: one, label: String(one) });
}

/* What the control of a field holds for a value. */
function toInput(field, value) {
    switch (field.type) {
    case "checkbox": return Boolean(value);
    case "checkboxes": return value ?? [];
    case "file": return undefined;
    case "select": return value ?? "";
    case "list": return (value ?? []).join(", ");
    case "size": return sizeWord(value) ?? "";
    default: return String(value ?? "");
    }
}

/* Returns { value, error }. The value of an empty field is undefined, or an empty list. */
function parse(field, input) {
    const isOffered = value => listOptions(field).some(one => one.value === value && !one.disabled);
    switch (field.type) {
    case "checkbox":
    case "file":
        return { value: input };
    case "checkboxes":
        return { value: input, error: !input.every(isOffered) && "A selected item is no longer available." };
    case "list":
        return { value: input.split(/[\s,]+/).filter(Boolean) };
    case "select":
        if (isOffered(input))
            return { value: input === "" ? undefined : input };
        return { error: input !== "" && `${input} is not available. Select another option.` };
    case "password":
    case "textarea":
        return { value: input || undefined };
    case "size":
        // A unit without a number is an empty field.
        return /^ *[KMGT]? *$/.test(input) ? {} : parseText(field, input.trim());
    default:
        return input.trim() ? parseText(field, input.trim()) : {};
    }
}

function parseText({ type, min = 0, max = Infinity, unit = "G" }, text) {
    if (type === "size") {
        const match = /^(\d+(?:\.\d+)?) *(?:([KMGT])(?:i?B)?)?$/i.exec(text);
        if (!match)
            return { error: "Enter a size, such as 512M or 4G." };
        return { value: Math.round(match[1] * UNITS[match[2]?.toUpperCase() ?? unit]) };
    }
    if (type !== "number")
        return { value: text };
    if (/^-?\d+(\.\d+)?$/.test(text) && Number(text) >= min && Number(text) <= max)
        return { value: Number(text) };
    return { error: max === Infinity ? `Enter a number of at least ${min}.` : `Enter a number from ${min} to ${max}.` };
}

function isEmpty(value) {
    return value === undefined || value === false || value.length === 0;
}

/* What the user has entered into a form. */
export class FormState {
    #initial = new Map();
    #entered = new Map();
    #values = {};

    constructor(form) {
        this.form = form;
    }

    enter(name, input) {
        this.#entered.set(name, input);
    }

    /* Returns { fields, inputs, values, changed, errors }. All but the first are by field name. */
    read() {
        // Fields may depend on the values of other fields, so they are read until the values are stable.
        for (let round = 0; ; round++) {
            const reading = this.#readOnce();
            const isStable = JSON.stringify(reading.values) === JSON.stringify(this.#values);
            this.#values = reading.values;
            if (isStable || round === 5)
                return reading;
        }
    }

    #readOnce() {
        const fields = (resolve(this.form.fields, this.#values) ?? []).filter(Boolean);
        const reading = { fields, inputs: {}, values: {}, changed: {}, errors: {} };
        for (const field of fields.filter(one => one.name)) {
            const { name } = field;
            if (this.#initial.get(name) === undefined || field.follow)
                this.#initial.set(name, field.value);
            const initial = toInput(field, this.#initial.get(name));
            const input = reading.inputs[name] = this.#entered.has(name) ? this.#entered.get(name) : initial;
            const isUntouched = input === initial && ["size", "number"].includes(field.type);
            const { value, error } = isUntouched ? { value: this.#initial.get(name) ?? undefined } : parse(field, input);
            reading.values[name] = value;
            if (field.type === "file" ? value : JSON.stringify(input) !== JSON.stringify(initial))
                reading.changed[name] = value ?? "";
            const problem = error || (isEmpty(value)
                ? field.required && "This field is required."
                : field.validate?.(value, this.#values));
            if (problem)
                reading.errors[name] = problem;
        }
        return reading;
    }
}

/* The calls that submit a form, each as { operation, request, node, command }. */
export function listSteps(form, { values, changed }) {
    if (form.steps)
        return form.steps(values, changed).filter(Boolean);
    const request = resolve(form.request, values, changed) ?? values;
    return [{
        operation: resolve(form.operation, values), request, node: resolve(form.node, values) ?? "",
        command: resolve(form.command, request, values),
    }];
}

/* The name of the form's field that an error of the service concerns, or undefined. */
export function findErrorField({ fields }, error) {
    const find = word => fields.find(field => field.name === word) ?? fields.find(field => field.sets?.includes(word));
    return (error.field ?? "").split(".").map(find).findLast(Boolean)?.name;
}
