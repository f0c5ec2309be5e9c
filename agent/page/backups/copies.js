/* Keeps a restored copy from using the IP addresses of its original. */

import { call } from "../core/service.js";

/** @param {string} kind
 * @returns {Field} */
export const isolationField = kind => ({
    name: "isolate", type: "checkbox", value: true,
    label: kind === "vm" ? "Disconnect its network interfaces" : "Replace its static IP addresses with DHCP",
    help: "Otherwise the copy has the same IP addresses as the original, and the two must not run together.",
});

/** @param {string} kind
 * @param {Operations["backup.restore"]["request"] & { name: string }} request
 * @param {boolean} isolate
 * @param {CallOptions} options */
export async function restoreCopy(kind, request, isolate, options) {
    const { name } = request;
    await call("backup.restore", request, options);
    if (isolate && kind === "vm") {
        const { nics } = await call("vm.show", { name }, options);
        await call("vm.set", { name, nics: Object.fromEntries(nics.map(nic => [nic.name, { connected: false }])) }, options);
    } else if (isolate) {
        const { nics } = await call("container.show", { name }, options);
        // Each change rewrites the container's network files, so they cannot run together.
        for (const nic of nics.filter(one => one.addresses.length > 0))
            await call("container.nic.set", { name, nic: nic.id, addresses: ["dhcp"] }, options);
    }
}

/** @type {Field} */
export const connectField = {
    name: "connect", type: "checkbox", label: "Connect the copy's network interfaces",
    help: "A copy has the same IP addresses as its original, so the two must not be connected together.",
};
