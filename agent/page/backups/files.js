/* Browses a backup in a repository, and downloads single files from it. */

import { h } from "../core/dom.js";
import { time } from "../core/format.js";
import { call } from "../core/service.js";
import { query, redraw } from "../core/store.js";
import { button, buttons, loaded } from "../widgets/basic.js";
import { textInput } from "../widgets/fields.js";
import { perform } from "../widgets/form.js";
import { table } from "../widgets/table.js";

/** @param {Operations["backup.read-file"]["request"] & { path: string }} request
 * @param {CallOptions} options */
async function download(request, options) {
    /** @type {Uint8Array[]} */
    const parts = [];
    /** @param {Message} message */
    const onMessage = message => message.kind === "output"
        ? parts.push(Uint8Array.from(atob(message.text), character => character.charCodeAt(0)))
        : options.onMessage?.(message);
    await call("backup.read-file", request, { ...options, onMessage });
    // Firefox would apply the shell's policy for frames to a link in this frame.
    const anchor = (window.top ?? window).document.createElement("a");
    // Without a type, Chromium would append .txt to a name such as "hostname".
    const file = new Blob(parts, { type: "application/octet-stream" });
    Object.assign(anchor, { href: URL.createObjectURL(file), download: request.path.split("/").pop() }).click();
    setTimeout(() => URL.revokeObjectURL(anchor.href), 60000);
}

/** A dialog that is never submitted.
 * @param {string} guest The guest's name in the backup.
 * @param {{ node: string, storage: string, name: string, created: number }} backup
 * @returns {Form} */
export function browseFiles(guest, { node, storage, name, created }) {
    /** @type {string[]} */
    let folders = [];
    let search = "";
    /** @param {string} [file] */
    const requestOf = (file = "") => ({ guest, target: storage, time: name, path: `/${folders.join("")}${file}` });
    /** @param {string[]} path */
    const open = path => {
        [folders, search] = [path, ""];
        redraw();
    };
    /** @param {string} text */
    const filter = text => {
        search = text;
        redraw();
    };
    /** @param {string} entry */
    const choose = entry => {
        const request = requestOf(entry);
        return entry.endsWith("/")
            ? open([...folders, entry])
            : perform({ title: `Download ${entry}`, success: `Downloaded ${entry}`, run: (_values, options) => download(request, { ...options, node }) });
    };
    const draw = () => h(
        "div", { class: "slipway-stack" },
        buttons(["/", ...folders].map((folder, depth) => button(folder, () => open(folders.slice(0, depth)), { kind: "link", id: `folder-${depth}` }))),
        textInput(search, filter, { id: "files-search", type: "search", placeholder: "Filter by name", "aria-label": "Filter by name" }),
        loaded(query("backup.files", requestOf(), { node, seconds: 0 }), rows => table({
            id: `files-${folders.join("")}`, label: "Files", rows: rows.filter(entry => entry.includes(search)), empty: "There are no such files.",
            columns: [{ title: "Name", cell: entry => button(entry, () => choose(entry), { kind: "link", id: `file-${entry}` }) }],
        })));
    return {
        title: `Files of ${guest} from ${time(created)}`, text: "Click a file to download it. Files of up to 256 MiB can be downloaded.", submit: "Close", edit: true,
        fields: () => [{ content: draw() }],
    };
}
