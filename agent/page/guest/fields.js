/* The fields that the forms for new and existing guests share, and their options on the command line. */

import { bytes } from "../core/format.js";
import { may, mayOnPool } from "../core/rights.js";
import { query } from "../core/store.js";

const DEFAULT_BRIDGE = "vmbr0";

/* The state of a node's guest.offer. It is not polled, so that a form's proposals do not change while the user reads them. */
export function queryOffer(node) {
    return query("guest.offer", {}, { node, seconds: 0 });
}

/* Forms get an offer as a function, because they may open before it has arrived. */
export function offerOf(guest) {
    return () => queryOffer(guest.node).value;
}

/* The pools in which the user may create guests, and whether a new guest must be in one. */
export function listPools() {
    const names = query("pool.list", {}, { seconds: 0 }).value?.map(pool => pool.name) ?? [];
    return { names: names.filter(name => mayOnPool("administrator", name)), required: !may("administrator") };
}

export function poolField({ names, required }) {
    return (required || names.length > 0) && {
        name: "pool", label: "Pool", type: "select", options: names, required,
        value: required && names.length === 1 ? names[0] : undefined, placeholder: required ? undefined : "None",
    };
}

/* use: "vm", "container" or "files". */
export function storageField(offer, use, more) {
    const options = (offer?.storages ?? []).filter(storage => storage[use]).map(
        ({ name, shared, free_bytes: free }) => ({ value: name, label: `${name} (${shared ? "shared, " : ""}${bytes(free)} free)` }));
    return { name: "storage", label: "Storage", type: "select", options, required: true, ...more };
}

/* The roomiest storage, or preferably a shared one with room, which all nodes can reach after a failure. */
export function proposeStorage(offer, use, size = 0) {
    const usable = (offer?.storages ?? []).filter(storage => storage[use]).sort((one, other) => other.free_bytes - one.free_bytes);
    return (usable.find(storage => storage.shared && storage.free_bytes > size) ?? usable[0])?.name;
}

/* `current` stays selectable, even if the node lacks it. */
export function bridgeField(offer, current, more) {
    const options = [...new Set([...offer?.bridges ?? [], current].filter(Boolean))];
    const value = current ?? (options.includes(DEFAULT_BRIDGE) ? DEFAULT_BRIDGE : options[0]);
    return { name: "bridge", label: "Network", type: "select", options, value, required: true, half: true, ...more };
}

export function vlanField(value, more) {
    return { name: "vlan", label: "VLAN", type: "number", min: 1, max: 4094, value: value || undefined, placeholder: "None", half: true, ...more };
}

export function addressFields({ addresses, gateways } = {}, more = {}) {
    return [
        { name: "addresses", label: "IP addresses", type: "list", value: addresses, placeholder: "DHCP", help: "For example: 192.0.2.10/24", half: true, ...more },
        { name: "gateways", label: "Gateways", type: "list", value: gateways, half: true, ...more },
    ];
}

export function dnsFields({ nameservers, search_domains: domains } = {}) {
    return [
        { name: "nameservers", label: "DNS servers", type: "list", value: nameservers, placeholder: "Automatic", half: true },
        { name: "search_domains", label: "Search domains", type: "list", value: domains, half: true },
    ];
}

export function newNameField(name = "name") {
    return { name, label: "Name", required: true, sets: ["name", "new", "new_name"] };
}

export function sshKeysField(keys = []) {
    return { name: "ssh_keys", label: "SSH public keys", type: "textarea", rows: 2, value: keys.join("\n"), placeholder: "One key on each line" };
}

export function splitLines(text) {
    return text?.split("\n").map(line => line.trim()).filter(Boolean);
}

/* An empty list of a new object is the default, which a request leaves out. */
export function unlessEmpty(list) {
    return list?.length ? list : undefined;
}

/* A guest's memory. Proxmox VE's users type MiB, so a new value must fit into the node's RAM. */
export function memoryField(offer, more) {
    const isTooLarge = value => value !== more.value && offer?.memory_bytes > 0 && value > offer.memory_bytes;
    return {
        name: "memory", label: "Memory", type: "size", half: true, sets: ["memory_bytes"], ...more,
        validate: value => isTooLarge(value) &&
            `This is ${bytes(value)}, but ${offer.node} has ${bytes(offer.memory_bytes)} of RAM. Check the unit.`,
    };
}
