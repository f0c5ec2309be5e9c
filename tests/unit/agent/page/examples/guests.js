import { bulkForm, hibernateForm, migrateForm, rebootForm, resumeForm, startForm, stopForm, suspendForm } from "../../../../../agent/page/guests/actions.js";
import { OFFER } from "./create.js";

const VM = { id: "vm-web", kind: "vm", name: "web", node: "node1", state: "running", ha: null };
const CONTAINER = { ...VM, id: "container-db", kind: "container", name: "db" };

export default [
    ...[VM, CONTAINER].flatMap(guest => [
        ...[startForm, suspendForm, resumeForm, stopForm, rebootForm].map(form => [form, [guest], {}]),
        [stopForm, [guest], { force: true }],
        [migrateForm, [guest], { node: "node2" }],
    ]),
    [hibernateForm, [VM], {}],
    [rebootForm, [VM], { force: true }],
    ...[stopForm, rebootForm].map(form => [form, [CONTAINER], { timeout: "600", force_after_timeout: true }]),
    [migrateForm, [CONTAINER, () => OFFER], { node: "node2", storage: "nas", delete_snapshots: true }],
    [bulkForm, ["start", [VM, CONTAINER]], {}],
    [bulkForm, ["stop", [VM, { ...CONTAINER, ha: {} }]], { force: true }],
    [bulkForm, ["migrate", [VM, CONTAINER]], { node: "node2" }],
];
