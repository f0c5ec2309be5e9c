/* A new guest that is a clone of a template. */

import { guestStep } from "../guest/controls.js";
import { cloneFields, cloneStep, thenGo } from "../guest/lifecycle.js";
import { START_FIELD } from "./common.js";

export function fromTemplateForm(choices) {
    const find = ({ template }) => choices.templates().find(guest => guest.id === template);
    return {
        title: "Create a guest from a template", submit: "Create", success: ({ name }) => `Created ${name}`,
        text: "The new guest is a clone on the template's node. To get a template, stop a guest and select Convert to a template in its menu.",
        fields(values) {
            const options = choices.templates().map(({ id, kind, name, node }) => ({ value: id, label: `${name} (${kind === "vm" ? "VM" : kind} on ${node})` }));
            const source = find(values);
            return [
                { name: "template", label: "Template", type: "select", options, value: options.length === 1 ? options[0].value : undefined, required: true },
                ...source ? [...cloneFields(source, choices.offer(source.node), choices.pools(), values), START_FIELD] : [],
            ];
        },
        steps: values => [cloneStep(find(values), values), values.start && guestStep({ kind: find(values).kind, name: values.name }, "start")],
        done: thenGo(values => ["guests", values.template.split("-")[0], values.name]),
    };
}
