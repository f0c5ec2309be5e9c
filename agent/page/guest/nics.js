/* The network interfaces of a VM or container. */

import { formItem } from "../cluster/controls.js";
import { may } from "../core/rights.js";
import { buttons, card, label } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { formButton, guestStep, menuColumn } from "./controls.js";
import { addressFields, bridgeField, offerOf, vlanField } from "./fields.js";
import { pendingRows, readCurrentNic } from "./pending.js";

const MODELS = ["virtio", "e1000e", "e1000", "rtl8139", "vmxnet3"];
const GUARDS = [{ value: "on", label: "On" }, { value: "router", label: "Router: may forward the nodes' packets" }, { value: "off", label: "Off" }];

/* An emptied number is 0. A container's addresses replace its gateways, so they are sent together. */
function toSettings(kind, values, changed) {
    const settings = Object.fromEntries(Object.entries(changed).map(
        ([name, value]) => [name, value !== "" || name === "trunks" ? value : ["mac", "model", "guard"].includes(name) ? undefined : 0]));
    if (!changed.addresses && !changed.gateways)
        return settings;
    const gateways = kind === "vm" || values.gateways.length ? values.gateways : undefined;
    return { ...settings, addresses: values.addresses.length ? values.addresses : ["dhcp"], gateways };
}

/* `nic` is undefined for a new one. `hasAddresses`: Slipway configures the guest's IP addresses. */
export function nicForm(guest, nic, offer, hasAddresses) {
    const isVm = guest.kind === "vm";
    const number = (name, text, placeholder) => ({ name, label: text, type: "number", value: nic?.[name] || undefined, placeholder, half: true, advanced: true });
    return {
        title: nic ? `Edit ${nic.id}` : `Add a network interface to ${guest.name}`, edit: Boolean(nic), submit: nic ? "Save" : "Add",
        success: "Saved the network interface",
        fields: () => [
            bridgeField(offer(), nic?.bridge), vlanField(nic?.vlan), ...hasAddresses ? addressFields(nic) : [],
            isVm && { name: "connected", label: "Connected", type: "checkbox", value: nic?.connected ?? true },
            { name: "mac", label: "MAC address", value: nic?.mac, required: Boolean(nic), placeholder: "Automatic", half: true, advanced: true },
            isVm && { name: "model", label: "Model", type: "select", options: [...new Set([...MODELS, nic?.model].filter(Boolean))], value: nic?.model, placeholder: "Default", half: true, advanced: true },
            number("rate", "Rate limit in Mbit/s", "None"), number("mtu", "MTU", "Like the network"),
            may("administrator") && { name: "trunks", label: "Trunk VLANs", value: nic?.trunks || undefined, placeholder: "None, or such as 10,20-29", half: true, advanced: true },
            may("administrator") && { name: "guard", label: "Guard of the nodes", type: "select", options: GUARDS, value: nic?.guard, placeholder: "On", half: true, advanced: true },
        ],
        steps(values, changed) {
            const settings = toSettings(guest.kind, values, nic?.bridge ? changed : { ...changed, bridge: values.bridge });
            const request = { ...nic && { nic: nic.id }, ...isVm ? { settings } : settings };
            return [guestStep(guest, nic ? "nic.set" : "nic.add", request)];
        },
    };
}

export const removeNicForm = (guest, nic) => ({
    title: `Remove ${nic.id}?`, submit: "Remove", success: `Removed ${nic.id}`,
    danger: `${guest.name} loses its connection to ${nic.bridge}, and the MAC address ${nic.mac}.`,
    steps: () => [guestStep(guest, "nic.remove", { nic: nic.id })],
});

export function nicsCard(guest, settings) {
    const { nics, cloud_init: cloudInit } = settings;
    const current = nic => ({ ...nic, ...readCurrentNic(settings, nic.id) });
    const rows = guest.kind === "vm" ? nics.map(nic => ({ ...nic, id: nic.name, ...cloudInit?.networks[nic.name] })) : nics;
    const hasAddresses = guest.kind === "container" || Boolean(cloudInit);
    const key = nic => `nic-${nic.id}`;
    const form = nic => nicForm(guest, nic, offerOf(guest), hasAddresses);
    return card({ id: "nics-card", title: "Network interfaces", actions: formButton(guest, "nics-add", "Add interface", form) }, table({
        id: "nics", label: "Network interfaces", rows, key, empty: "There are no network interfaces.", below: nic => pendingRows(guest, settings, nic.id),
        columns: [
            { title: "Interface", cell: nic => buttons(nic.id, current(nic).connected === false && label("orange", "disconnected"), nic.guard === "off" && label("orange", "guard off")) },
            { title: "Network", cell: nic => [current(nic).bridge, current(nic).vlan > 0 && `, VLAN ${current(nic).vlan}`, nic.trunks && `, trunks ${nic.trunks}`] },
            { title: "MAC address", cell: nic => nic.mac },
            hasAddresses && { title: "IP addresses", cell: nic => nic.addresses?.join(", ") || "automatic" },
            menuColumn(guest, key, nic => nic.id, nic => [
                formItem("edit", "Edit", () => form(nic)), formItem("remove", "Remove", () => removeNicForm(guest, nic), true),
            ]),
        ],
    }));
}
