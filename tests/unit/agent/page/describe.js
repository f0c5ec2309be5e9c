/* Imports every module of the page, fills in each example's form, and prints the outcome as JSON for test_forms.py. */

import { readFileSync, readdirSync } from "node:fs";

import { overview } from "../../../../agent/page/core/cluster.js";
import { listWords, nameCommand } from "../../../../agent/page/core/command.js";
import { FormState, listSteps } from "../../../../agent/page/core/form.js";

const PAGE = new URL("../../../../agent/page/", import.meta.url);
const EXAMPLES = new URL("examples/", import.meta.url);
const NODES = ["node1", "node2"];
const SYNTAX = JSON.parse(readFileSync(0, "utf8"));

function addWords(step) {
    const name = nameCommand(step).join(" ");
    return { ...step, name, words: SYNTAX[name] && listWords(step, SYNTAX[name]) };
}

function listModules(directory) {
    return readdirSync(directory, { recursive: true }).filter(path => path.endsWith(".js")).sort();
}

function complete(makeForm, parameters, input) {
    const form = makeForm(...parameters);
    const state = new FormState(form);
    state.read();
    Object.entries(input).forEach(([name, value]) => state.enter(name, value));
    const reading = state.read();
    const unknown = Object.keys(input).filter(name => !(name in reading.inputs)).map(name => [name, "There is no such field."]);
    const errors = { ...reading.errors, ...Object.fromEntries(unknown) };
    return { errors, steps: Object.keys(errors).length ? [] : listSteps(form, reading).map(addWords) };
}

/* Without a page, no source is loaded, so a source's state can be set. */
overview().value = {
    node: NODES[0], alone: false, problems: [],
    nodes: Object.fromEntries(NODES.map(name => [name, { error: "", parts: {} }])),
    cluster: { parts: { cluster: { value: { members: NODES.map(name => ({ name, state: "online" })) } } } },
};

const forms = new Map();
const failures = {};
// The page's index.js starts the page, and widgets/ has only the functions that display forms.
for (const path of listModules(PAGE).filter(one => one !== "index.js")) {
    const module = await import(new URL(path, PAGE)).catch(error => { failures[path] = String(error) });
    for (const [name, value] of Object.entries(module ?? {})) {
        if (name.endsWith("Form") && !path.startsWith("widgets/"))
            forms.set(value, `${path}:${name}`);
    }
}

const examples = [];
for (const path of listModules(EXAMPLES)) {
    const module = await import(new URL(path, EXAMPLES)).catch(error => { failures[`examples/${path}`] = String(error) });
    for (const [makeForm, parameters, input] of module?.default ?? []) {
        const form = forms.get(makeForm) ?? makeForm.name;
        try {
            examples.push({ form, ...complete(makeForm, parameters, input) });
        } catch (error) {
            examples.push({ form, errors: { "": error.stack }, steps: [] });
        }
    }
}

console.log(JSON.stringify({ forms: [...forms.values()], examples, failures }));
