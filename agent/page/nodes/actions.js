/* Reboots or shuts down a node, and starts or stops all of its guests. */

import { formItem } from "../cluster/controls.js";
import { may } from "../core/rights.js";
import { FORCE_LATER } from "../guests/actions.js";
import { menu } from "../widgets/menu.js";

const ACTIONS = {
    "start-guests": { role: "operator", title: "Start guests", text: "The guests that start at boot, and hibernated VMs, are started in their order." },
    "stop-guests": { role: "operator", title: "Shut down guests", danger: "All guests that are not HA-managed will be shut down.", fields: [FORCE_LATER] },
    "hibernate-guests": { role: "operator", title: "Hibernate VMs", danger: "All VMs that are not HA-managed will save their RAM and stop." },
    reboot: { role: "administrator", title: "Reboot", danger: "HA-managed guests will move first. The others will shut down, and start again afterwards." },
    shutdown: { role: "administrator", title: "Shut down", danger: "HA-managed guests will move first, and the others will shut down. The node stays off." },
};

export function nodeActionForm(node, verb) {
    const { title, text, danger, fields } = ACTIONS[verb];
    return { title: `${title}: ${node}`, submit: title, text, danger, fields, operation: `node.${verb}`, node, request: values => values };
}

export function nodeMenu({ name, online }) {
    const items = Object.entries(ACTIONS).filter(([, { role }]) => online && may(role)).map(
        ([verb, { title }]) => ({ ...formItem(verb, title, () => nodeActionForm(name, verb)), id: `node-${name}-${verb}` }));
    return menu({ id: `node-${name}-menu`, title: `More actions for ${name}`, items });
}
