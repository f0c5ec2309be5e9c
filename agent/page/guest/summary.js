/* A guest's state, usage, tags and notes. */

import { usageCharts } from "../charts/usage.js";
import { h } from "../core/dom.js";
import { bytes, count, duration, percent } from "../core/format.js";
import { href } from "../core/router.js";
import { bar, buttons, card, cards, facts, label, link, loaded, quiet } from "../widgets/basic.js";
import { formButton } from "./controls.js";
import { pendingAlert } from "./pending.js";

export const notesForm = ({ kind, name }, metadata) => ({
    title: `Edit the tags and notes of ${name}`, edit: true, success: `Saved ${name}`, operation: `${kind}.set`,
    fields: [
        { name: "tags", label: "Tags", type: "list", value: metadata.tags, help: "Separate tags with commas or spaces." },
        { name: "description", label: "Notes", type: "textarea", rows: 6, value: metadata.description },
    ],
    request: (_values, changed) => ({ name, ...changed }),
});

function usageBars({ usage, cores, memory_bytes: memory }) {
    const share = usage.busy_cores / (usage.cores || cores);
    const limit = usage.memory_limit_bytes || memory;
    return [
        Number.isFinite(share) && bar("CPU", share, percent(Math.min(share, 1)), { neutral: true }),
        limit > 0 && usage.memory_used_bytes > 0 && bar("Memory", usage.memory_used_bytes / limit, `${bytes(usage.memory_used_bytes)} of ${bytes(limit)}`, { neutral: true }),
    ];
}

function statusCard(guest, settings) {
    const addresses = settings?.addresses?.length ? settings.addresses : guest.addresses;
    return card({ id: "status", title: "Status" }, facts([
        ["Type", guest.kind === "vm" ? "VM" : "Container"],
        ["Node", guest.node ? link(guest.node, ["nodes", guest.node]) : "unknown"],
        guest.usage && ["Uptime", duration(guest.usage.uptime)],
        guest.cores !== undefined && ["Size", `${guest.cores ? count(guest.cores, "core") : "all cores"}, ${guest.memory_bytes ? bytes(guest.memory_bytes) : "unlimited"} RAM`],
        guest.usage && ["IP addresses", addresses.join(", ") || (guest.kind === "vm" ? "unknown; the guest agent reports them" : "none")],
        ["HA", guest.ha ? "HA-managed" : "not HA-managed"],
    ]), guest.usage && usageBars(guest));
}

function notesCard(guest, settings) {
    const actions = settings.value && formButton(guest, "notes-edit", "Edit", () => notesForm(guest, settings.value.metadata), "Edit tags and notes");
    const tag = name => h("a", { class: "slipway-tag", href: href(["guests"], { tag: name }) }, label("purple", name));
    return card({ id: "notes", title: "Tags and notes", actions }, loaded(settings, ({ metadata: { tags, description } }) => [
        tags.length > 0 && buttons(tags.map(tag)),
        description ? h("p", { class: "slipway-lines" }, description) : quiet("There are no notes."),
    ]));
}

export function summaryTab(guest, settings) {
    return [
        settings.value && pendingAlert(guest, settings.value),
        cards(statusCard(guest, settings.value), notesCard(guest, settings)),
        !guest.template && usageCharts({ guest }),
    ];
}
