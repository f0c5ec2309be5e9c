/* The forms that change a running Ceph and its OSDs. */

/** @typedef {Result<"ceph.status">} Status */

/** @type {Record<string, { title: string, text?: string, danger?: string }>} */
export const OSD_ACTIONS = {
    start: { title: "Start", text: "The OSD gets the writes that it has missed." },
    stop: { title: "Stop", danger: "Its data has one copy less. After ten minutes, Ceph restores that copy on other disks. It stays stopped after a reboot." },
    out: { title: "Mark out", text: "Ceph moves its data to the other disks." },
    in: { title: "Mark in", text: "Ceph moves a part of the data to it." },
};

/** @param {string} osd
 * @param {"start" | "stop" | "out" | "in"} verb
 * @returns {Form} */
export function osdForm(osd, verb) {
    const { title, ...about } = OSD_ACTIONS[verb];
    return { ...about, title: `${title}: ${osd}`, submit: title, operation: `ceph.osd.${verb}`, request: { osd } };
}

/** @param {Status} status
 * @param {string[]} servers
 * @returns {Form} */
export const cephSettingsForm = ({ profile, monitors, network }, servers) => ({
    title: "Edit Ceph's settings", edit: true, success: "Saved Ceph's settings", operation: "ceph.set",
    fields: [
        {
            name: "profile", label: "Failure detection", type: "select", value: profile, required: true,
            options: [{ value: "standard", label: "Standard: 20 s" }, { value: "fast", label: "Fast: 5 s, for SSDs and 10 Gbit/s" }],
        },
        servers.length > 3 && { name: "monitors", label: "Monitors", type: "checkboxes", options: servers, value: monitors.map(one => one.name) },
        { name: "network", label: "Network", value: network, help: "Every member needs an address in it. The daemons restart one after the other." },
    ],
    request: (_values, changed) => ({ ...changed, network: changed.network || undefined }),
});

/** @returns {Form} */
export const addCephFsForm = () => ({
    title: "Add CephFS", submit: "Add", success: "Added the storage cephfs", operation: "ceph.add-cephfs", request: {},
    text: "All members get the shared storage cephfs, for ISO images, snippets and other files.",
});

/** @param {string} node
 * @returns {Form} */
export const rebuildMonitorForm = node => ({
    title: `Rebuild the monitor on ${node}?`, submit: "Rebuild", success: "Rebuilt the monitor", operation: "ceph.rebuild-monitor", node, request: {},
    text: "It gets a new store, which it copies from the other monitors.",
});
