/* The controls of forms and filters. */

import { h } from "../core/dom.js";
import { listOptions } from "../core/form.js";
import { isLoading } from "../core/store.js";

export function checkbox(text, checked, onChange, attributes = {}) {
    return h("label", { class: "slipway-check" },
             h("input", { type: "checkbox", ...attributes, checked, onchange: event => onChange(event.target.checked) }),
             text);
}

/* If `chosen` is not among the options, an empty placeholder is selected, and never another option. */
export function select(field, chosen, onChange, attributes = {}) {
    const options = listOptions(field);
    const isOffered = options.some(one => one.value === chosen && !one.disabled);
    const onchange = ({ target }) => onChange(options.find(one => String(one.value) === target.value)?.value ?? "");
    const placeholder = field.placeholder ?? (options.length ? "Select…" : isLoading() ? "Loading…" : "None available");
    return h("select", { class: "slipway-control", ...attributes, value: isOffered ? String(chosen) : "", onchange },
             !options.some(one => one.value === "") &&
                 h("option", { value: "", disabled: field.required, hidden: field.required }, placeholder),
             options.map(one => h("option", { value: String(one.value), disabled: one.disabled }, one.label)));
}

export function textInput(value, onChange, attributes = {}, tag = "input") {
    return h(tag, {
        class: "slipway-control", autocomplete: "off", spellcheck: "false", autocapitalize: "off", ...attributes,
        value, oninput: event => onChange(event.target.value),
    });
}

function control(field, input, onChange, attributes) {
    const { type, placeholder } = field;
    switch (type) {
    case "checkbox":
        return checkbox(field.label, input, onChange, attributes);
    case "checkboxes":
        return checkboxes(field, input, onChange, attributes);
    case "select":
        return select(field, input, onChange, attributes);
    case "size":
        return sizeInput(field, input, onChange, attributes);
    case "file":
        return h("input", { ...attributes, type, accept: field.accept, onchange: event => onChange(event.target.files[0]) });
    case "textarea":
        return textInput(input, onChange, { ...attributes, placeholder, rows: field.rows ?? 3 }, type);
    case "password":
        return textInput(input, onChange, { ...attributes, placeholder, type, autocomplete: "new-password" });
    default:
        return [
            textInput(input, onChange, {
                ...attributes, placeholder, inputmode: type === "number" && "decimal",
                list: field.options && `${attributes.id}-options`,
            }),
            field.options && h("datalist", { id: `${attributes.id}-options` },
                               listOptions(field).map(one => h("option", { value: one.value }, one.label))),
        ];
    }
}

/* The unit may also be typed after the number. */
function sizeInput(field, input, onChange, attributes) {
    const [, number, letter] = /^(.*?) *(?:([KMGT])(?:i?B)?)?$/is.exec(input);
    const unit = letter?.toUpperCase() ?? field.unit ?? "G";
    const options = [...new Set([...unit === "K" ? "K" : "", ..."MGT"])].map(value => ({ value, label: `${value}iB` }));
    // The user may have typed since the last redraw.
    const typed = () => document.getElementById(attributes.id).value.replace(/[KMGT](i?B)?$/i, "");
    return h("div", { class: "slipway-size" },
             textInput(number, text => onChange(/[KMGT](i?B)?$/i.test(text) ? text : text + unit), { ...attributes, placeholder: field.placeholder, inputmode: "decimal" }),
             select({ options, required: true }, unit, chosen => onChange(typed() + chosen), { id: `${attributes.id}-unit`, "aria-label": `Unit of: ${field.label}` }));
}

/* A selected item that is no longer offered stays visible, so that the user can clear it. */
function checkboxes(field, chosen, onChange, { id, disabled, "data-name": name }) {
    const options = listOptions(field);
    const gone = chosen.filter(value => !options.some(one => one.value === value)).map(value => ({ value, label: value }));
    return h("div", { id, class: "slipway-checks", role: "group", "aria-label": field.label, "data-name": name }, [...options, ...gone].map(
        ({ value, label }) => checkbox(
            label, chosen.includes(value), on => onChange(on ? [...chosen, value] : chosen.filter(one => one !== value)),
            { id: `${id}-${value}`, disabled, "data-value": value })));
}

/* A field with its label, and its help or error. */
export function formField(id, field, input, error, onChange) {
    const note = error || field.help;
    const attributes = {
        id, "data-name": field.name, disabled: field.disabled, "aria-invalid": error && "true",
        "aria-required": field.required && "true", "aria-describedby": note && `${id}-note`,
    };
    return h("div", { id: `${id}-field`, class: `slipway-field${field.half ? " slipway-half" : ""}` },
             field.type !== "checkbox" && h("label", { for: field.type !== "checkboxes" && id }, field.label,
                                            field.required && h("span", { class: "slipway-danger", "aria-hidden": "true" }, " *")),
             control(field, input, onChange, attributes),
             note && h("p", { id: `${id}-note`, class: `slipway-lines slipway-${error ? "danger" : "quiet"}` }, note) || null);
}
