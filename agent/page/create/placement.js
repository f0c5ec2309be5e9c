/* Proposes the node and the storage of a new guest. An offer is a node's result of guest.offer. */

import { nodes } from "../core/cluster.js";
import { bytes, compareText } from "../core/format.js";
import { proposeStorage, queryOffer, storageField } from "../guest/fields.js";
import { failure } from "../widgets/basic.js";

function queryOffers() {
    return nodes().filter(node => node.online).map(({ name }) => ({ name, ...queryOffer(name) }));
}

/* The offers that have arrived, so that a node that does not respond delays nothing. */
export function listOffers() {
    return queryOffers().map(state => state.value).filter(Boolean);
}

/* Why online nodes are not offered, or null. */
export function missingNodesAlert() {
    const failed = queryOffers().filter(state => state.error && !state.value);
    const hint = failed.map(({ name, error }) => `${name}: ${error.message}`).join("\n");
    return failure(failed.length > 0 && { message: "Some nodes cannot be selected", hint }, "warning");
}

/* The names that any node has in one list of its offer. */
export function listNames(offers, list) {
    return [...new Set(offers.flatMap(offer => offer[list]))].sort(compareText);
}

export function findOffer(offers, { node }) {
    return offers.find(offer => offer.node === node);
}

/* The available node with the most free RAM is proposed. lacks(offer) names what a node lacks for this guest, if anything. */
export function nodeField(offers, lacks = () => false) {
    const obstacle = offer => offer.available ? lacks(offer) && `lacks ${lacks(offer)}` : "unavailable";
    const [best] = offers.filter(offer => !obstacle(offer)).sort((one, other) => other.free_memory_bytes - one.free_memory_bytes);
    const options = offers.map(offer => ({
        value: offer.node, disabled: Boolean(obstacle(offer)),
        label: `${offer.node} (${obstacle(offer) || `${bytes(Math.max(0, offer.free_memory_bytes))} RAM unassigned`})`,
    }));
    return { name: "node", label: "Node", type: "select", options, value: best?.node, follow: true, required: true, half: true };
}

export function proposedStorageField(offer, use, size) {
    return storageField(offer, use, { value: proposeStorage(offer, use, size), follow: true, half: true });
}
