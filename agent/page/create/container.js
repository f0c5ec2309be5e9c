/* A new container from a container template. */

import { sizeWord } from "../core/form.js";
import { addressFields, bridgeField, newNameField, poolField, splitLines, sshKeysField, unlessEmpty, vlanField } from "../guest/fields.js";
import { AT_BOOT_FIELD, GIB, START_FIELD, TAGS_FIELD, creation, sizeFields, sourceHint } from "./common.js";
import { findOffer, listNames, nodeField, proposedStorageField } from "./placement.js";

export const containerForm = choices => ({
    ...creation("container"),
    fields(values) {
        const offers = choices.offers();
        const offer = findOffer(offers, values);
        const templates = listNames(offers, "templates");
        return [
            !templates.length && offers.length > 0 && sourceHint("No node has a container template.", ["storage", "templates"]),
            { ...newNameField(), half: true },
            { name: "template", label: "Container template", type: "select", options: templates, value: templates.length === 1 ? templates[0] : undefined, required: true, half: true },
            nodeField(offers, one => values.template && !one.templates.includes(values.template) && "the template"),
            proposedStorageField(offer, "container", values.disk), ...sizeFields({ cores: 1, memory: GIB / 2, disk: 4 * GIB }, offer),
            bridgeField(offer, undefined, { follow: true }), poolField(choices.pools()),
            { name: "password", label: "Password of root", type: "password" }, sshKeysField(),
            ...addressFields({}, { advanced: true }), vlanField(undefined, { advanced: true }), TAGS_FIELD, AT_BOOT_FIELD, START_FIELD,
        ];
    },
    request: ({ node: _node, cores, memory, disk, ssh_keys: keys, tags, ...rest }) => ({
        ...rest, cores: String(cores), memory: sizeWord(memory), disk: sizeWord(disk), ssh_keys: splitLines(keys), tags: unlessEmpty(tags),
    }),
});
