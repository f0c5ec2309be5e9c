/* The changes that wait for a guest's reboot, each with both values and a button that reverts it. */

import { h } from "../core/dom.js";
import { bytes } from "../core/format.js";
import { mayOnGuest } from "../core/rights.js";
import { call } from "../core/service.js";
import { alert, button } from "../widgets/basic.js";
import { perform } from "../widgets/form.js";

/** @typedef {Result<"vm.show"> | Result<"container.show">} Settings */

/** @type {Record<string, string>} */
const TITLES = {
    memory_bytes: "Memory", swap_bytes: "Swap", max_cores: "Cores for hot plugging", cpu: "CPU model", cpu_weight: "CPU weight", isos: "CDs",
    boot: "Boot order", binds: "Directories", shares: "Directories", pci: "PCI devices", usb: "USB devices", agent: "Guest agent",
};

/** @param {Settings} settings */
function listChanges(settings) {
    if (!("changes" in settings))
        return settings.pending;
    // Some pending settings have only a name.
    const named = settings.pending.filter(name => name.startsWith("disk ") || !settings.changes.length);
    return [...settings.changes, ...named.map(setting => ({ setting, current: "as before", next: "as listed", undo: null }))];
}

/** @param {PendingChange} change */
function describe({ setting, current, next }) {
    /** @param {string} text */
    const withUnit = text => {
        if (!(Number(text) > 0))
            return text;
        return setting.endsWith("_bytes") ? bytes(Number(text)) : setting.endsWith(" rate") ? `${Number(text)} Mbit/s` : text;
    };
    const title = TITLES[setting] ?? setting.replace(/_/g, " ").replace(/^[a-z](?![a-z]*\d|d[a-z]\b)/, letter => letter.toUpperCase());
    return `${title}: ${withUnit(current)} → ${withUnit(next)}`;
}

/** @param {Guest} guest
 * @param {PendingChange} change
 * @param {string} prefix Of its button's ID. */
function changeRow(guest, change, prefix) {
    const { setting, undo } = change;
    const revert = () => undo && perform({
        title: `Revert ${setting}`, success: "Reverted the change",
        run: (_values, options) => call(/** @type {"vm.set"} */ (undo.operation), { ...undo.request, name: guest.name }, options),
    });
    return h("div", { class: "slipway-row" }, describe(change), undo && mayOnGuest("administrator", guest) && button(
        "Revert", revert, { kind: "link", id: `${prefix}-${setting.replace(/ /g, "-")}`, title: `Revert ${setting}` }));
}

/** @param {Guest} guest
 * @param {Settings} settings */
export function pendingAlert(guest, settings) {
    const rows = listChanges(settings).map(change => changeRow(guest, change, "revert"));
    return rows.length > 0 && h("div", { id: "pending" }, alert("info", "These changes take effect when you next choose Reboot or Start", rows));
}

/** The changes of one NIC or disk, for the space below its row.
 * @param {Guest} guest
 * @param {Settings} settings
 * @param {string} device */
export function pendingRows(guest, settings, device) {
    const own = listChanges(settings).filter(({ setting }) => setting.split(" ")[0] === device);
    return own.length > 0 && alert("info", "After the next reboot", own.map(change => changeRow(guest, change, "row-revert")));
}

/** The values of a NIC that are in effect, where they differ from its stored ones.
 * @param {Settings} settings
 * @param {string} nic */
export function readCurrentNic(settings, nic) {
    const own = listChanges(settings).filter(({ setting }) => setting.startsWith(`${nic} `));
    return Object.assign({}, ...own.map(({ undo }) => {
        const request = /** @type {Values} */ (undo?.request ?? {});
        return request.nics?.[nic] ?? request;
    }));
}
