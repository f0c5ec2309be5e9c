/* The disks, images and backups in one storage of one node. */

import { actionColumn, adminButton, formItem } from "../cluster/controls.js";
import { bytes, time } from "../core/format.js";
import { go, setOptions } from "../core/router.js";
import { query } from "../core/store.js";
import { buttons, card, emptyState, facts, header, link, loaded } from "../widgets/basic.js";
import { select } from "../widgets/fields.js";
import { table } from "../widgets/table.js";
import { deleteImageForm, downloadImageForm, uploadImageForm } from "./images.js";
import { copyVolumeForm, createVolumeForm, deleteSnippetForm, deleteVolumeForm, snippetForm } from "./item-forms.js";
import { holdsFiles, kindTitle } from "./kinds.js";
import { listStorages, usageBar } from "./list.js";
import { removeTemplateForm } from "./templates.js";

const ITEM_KINDS = {
    "vm-disk": "VM disk", "container-disk": "Container disk", iso: "ISO image", cloud: "Cloud image", template: "Container template", backup: "Backup",
    snippet: "Snippet", volume: "Independent volume", archive: "Guest to import",
};

export const deleteBackupForm = ({ node, storage }, { guest: key, name: when }) => {
    const { kind, name: guest } = parseGuestKey(key);
    return {
        title: "Delete the backup?", danger: `The backup of ${guest} from ${when} will be deleted from ${storage}. This cannot be undone.`,
        submit: "Delete", success: "Deleted the backup", operation: "backup.delete", node, request: { guest, kind, target: storage, time: when },
    };
};

/* A key escapes a byte as _XX. */
export function parseGuestKey(key) {
    const [, kind, name] = /^(?:(vm|container)-)?(.*)$/.exec(key);
    return { kind, name: kind ? decodeURIComponent(name.replace(/_(?=[0-9A-F]{2})/g, "%")) : name };
}

function guestLink({ guest: key }) {
    const { kind, name } = parseGuestKey(key);
    return kind ? link(name, ["guests", kind, name]) : name;
}

function itemsTable(place, rows) {
    const key = item => ["item", item.kind, item.guest, item.name].filter(Boolean).join("-");
    const deleters = {
        iso: item => deleteImageForm(place, item.name), cloud: item => deleteImageForm(place, item.name),
        template: item => removeTemplateForm(item.name.replace(/\.tar(\.\w+)?$/, ""), [place.node]), backup: item => deleteBackupForm(place, item),
        archive: item => deleteImageForm(place, item.name), snippet: item => deleteSnippetForm(place, item.name), volume: item => deleteVolumeForm(place, item.name),
    };
    return table({
        id: "items", label: "Contents", rows, key, sort: "Type", empty: "There is nothing here.",
        columns: [
            { title: "Name", cell: item => item.name, sort: item => item.name },
            { title: "Type", cell: item => ITEM_KINDS[item.kind], sort: item => `${ITEM_KINDS[item.kind]} ${item.guest} ${item.name}` },
            { title: "Guest", cell: item => item.guest ? guestLink(item) : null, sort: item => item.guest },
            { title: "Format", kind: "optional", cell: item => item.format },
            { title: "Size", cell: item => bytes(item.size_bytes), sort: item => item.size_bytes },
            { title: "Created", cell: item => item.created ? time(item.created) : null, sort: item => item.created },
            actionColumn(key, item => item.name, item => [
                item.kind === "volume" && formItem("copy", "Copy", () => copyVolumeForm(place, item.name)),
                deleters[item.kind] && formItem("delete", "Delete", () => deleters[item.kind](item), true),
            ]),
        ],
    });
}

export function contentsView(node, name, { type = "" }) {
    const copies = listStorages().filter(one => one.name === name);
    const storage = copies.find(one => one.node === node);
    if (!storage)
        return emptyState(`${node} has no storage ${name}`, "", link("Show all storages", ["storage"]));
    const place = { node, storage: name };
    const contents = query("storage.contents", { storage: name, kinds: Object.keys(ITEM_KINDS) }, { node, seconds: 15 });
    const namesOf = (...kinds) => (contents.value ?? []).filter(item => kinds.includes(item.kind)).map(item => item.name);
    const offers = () => query("image.list-available", {}, { node, seconds: 0 }).value?.templates.map(one => one.names[0]) ?? [];
    const actions = [
        holdsFiles(storage.kind) && [
            adminButton("image-upload", "Upload image", () => uploadImageForm(place, namesOf("iso", "cloud", "archive")), "primary"),
            adminButton("image-download", "Download image", () => downloadImageForm(place, offers)),
            adminButton("snippet-add", "Add snippet", () => snippetForm(place, namesOf("snippet"))),
        ],
        adminButton("volume-add", "Create volume", () => createVolumeForm(place)),
    ];
    const types = Object.entries(ITEM_KINDS).map(([value, label]) => ({ value, label }));
    const filters = buttons(
        copies.length > 1 && select({ options: copies.map(one => one.node), required: true }, node,
                                    other => go(["storage", "contents", other, name], { type }), { id: "items-node", "aria-label": "Node" }),
        select({ options: types, placeholder: "All types" }, type, chosen => setOptions({ type: chosen }), { id: "items-type", "aria-label": "Type" }));
    return [
        header({ title: `${name} on ${node}`, parent: ["Storage", ["storage"]], actions }),
        card({ id: "storage-facts" }, facts([["Type", kindTitle(storage.kind)], ["Location", storage.where], ["Usage", usageBar(storage)]])),
        card({ id: "contents", title: "Contents", actions: filters },
             loaded(contents, items => itemsTable(place, items.filter(item => !type || item.kind === type)))),
    ];
}
