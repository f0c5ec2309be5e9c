/* Offers the exports, targets, volume groups and datasets that a new storage could use. */

import { poll } from "../core/service.js";
import { subscribe } from "../core/store.js";

/* No server is contacted while the user is still typing its address. */
const TYPING_MILLISECONDS = 1200;

/** @param {string} name The field's.
 * @param {Values} values
 * @returns {Operations["storage.scan"]["request"] | undefined} */
function findScan(name, { kind, server, portal, portals, port }) {
    if (name === "export" && server)
        return { subject: "exports", server };
    if (name === "target" && (portal ?? portals?.[0]))
        return { subject: "targets", server: portal ?? portals[0], port };
    if (name === "volume_group" || (name === "dataset" && kind === "zfs"))
        return { subject: name === "dataset" ? "datasets" : "volume-groups" };
    return undefined;
}

/** Return the field with what a scan has found. Another name can still be typed, because a server may hide its list.
 * @param {Field & { name: string }} field
 * @param {Values} values
 * @returns {Field} */
export function withScan(field, values) {
    const request = findScan(field.name, values);
    if (!request)
        return field;
    const node = values.nodes?.[0];
    /** @type {State<string[]>} */
    const { value: found = [], error, loading } = subscribe(`scan ${node} ${JSON.stringify(request)}`, async (publish, signal) => {
        await new Promise(resolve => { setTimeout(resolve, request.server ? TYPING_MILLISECONDS : 0) });
        publish(await poll("storage.scan", request, { node, signal }));
    }, 60);
    const help = loading ? "Searching…" : error ? `${error.message}, so enter the name.` : `Found: ${found.slice(0, 8).join(", ") || "none"}`;
    return { ...field, options: found, value: found.length === 1 ? found[0] : undefined, follow: true, help };
}
