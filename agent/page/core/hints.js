/* Turns the service's messages, which are written for the command line, into text with links to views and forms. */

import { guests, nodes } from "./cluster.js";
import { h } from "./dom.js";
import { findPlace } from "./places.js";
import { goAndClick, href } from "./router.js";

/* A command in backquotes, or one that follows a colon or begins a line, up to the end of its sentence. */
const COMMAND = /(?:\b([Rr]un)(?: first)?:? )?(?:`slipway ([^`]+)`|(?<=^|: |run )slipway (.+?)(?=[.;]?$|[.;] ))/gm;
const OPTION = /`?(?<![\w-])--([a-z][a-z-]*)`?/g;
/** The tab of a guest's page that replaces a verb.
 * @type {Record<string, string>} */
const TABS = {
    set: "hardware", disk: "hardware", nic: "hardware", snapshot: "snapshots", rollback: "snapshots", ha: "ha", replicate: "ha", backup: "backups",
};

/** @typedef {string | { title: string, path: string[], button?: string } | { command: string }} Piece */

/** The service's messages begin in lower case, as the command line prints them after a prefix. A name keeps its case.
 * @param {string} text */
export function capitalize(text) {
    const word = /^[a-z]+(?= |$)/.exec(text)?.[0];
    const isName = () => [guests(), nodes()].some(list => list.some(one => one.name === word));
    return word && !isName() ? text.charAt(0).toUpperCase() + text.slice(1) : text;
}

/** A problem's text without the command that follows it, for a view that has the form.
 * @param {string} text */
export function withoutCommand(text) {
    return text.replace(/ - slipway .*/, "");
}

/** @param {string} command
 * @returns {Piece} */
function findTarget(command) {
    const [group, verb, ...rest] = command.split(" ");
    const isOnGuest = ["vm", "container", "guest", "ha", "replicate"].includes(group) || `${group} ${verb}` === "backup run";
    const guest = isOnGuest && guests().find(one => rest.includes(one.name));
    const tab = TABS[group] ?? TABS[verb];
    if (guest)
        return { title: tab ? `the ${tab === "ha" ? "HA" : tab} tab of ${guest.name}` : `the page of ${guest.name}`, path: ["guests", guest.kind, guest.name, tab ?? "summary"] };
    const place = findPlace(command);
    return place?.isOffered() ? place : { command: `slipway ${command}` };
}

/** @param {string} option
 * @param {Field[]} fields */
function findLabel(option, fields) {
    const name = option.replace(/-/g, "_");
    return fields.find(field => [field.name, `${field.name}_bytes`, ...field.sets ?? []].some(one => one === name || one === `${name}s`))?.label;
}

/** @param {string} text
 * @param {Field[]} fields */
function splitText(text, fields) {
    /** @type {Piece[]} */
    const pieces = [];
    /** @param {string} plain */
    const nameFields = plain => plain.replace(OPTION, (_all, option) => `“${findLabel(option, fields) ?? option.replace(/-/g, " ")}”`);
    let end = 0;
    for (const match of text.matchAll(COMMAND)) {
        const target = findTarget(match[2] ?? match[3]);
        const verb = !match[1] ? "" : typeof target === "object" && "command" in target ? `${match[1]} ` : match[1] === "Run" ? "Use " : "use ";
        pieces.push(nameFields(text.slice(end, match.index)) + verb, target);
        end = (match.index ?? 0) + match[0].length;
    }
    return [...pieces, nameFields(text.slice(end))].filter(Boolean);
}

/** The pieces of a message and its hint. A hint's sentence is left out if it names an option that the form lacks.
 * @param {string} message
 * @param {string | null | undefined} hint
 * @param {Field[]} fields */
export function splitMessage(message, hint, fields) {
    /** @param {string} sentence */
    const isUseful = sentence => [...sentence.replace(COMMAND, "").matchAll(OPTION)].every(match => findLabel(match[1], fields));
    const kept = (hint ?? "").split(/(?<=\. |\n)/).filter(isUseful).join("").trim();
    return splitText([message, kept].filter(Boolean).join("\n"), fields);
}

/** Like splitMessage, as the children of an element.
 * @param {string} message
 * @param {string | null} [hint]
 * @param {Field[]} [fields] */
export function explain(message, hint, fields = []) {
    return splitMessage(message, hint, fields).map(piece => {
        if (typeof piece === "string")
            return piece;
        if ("command" in piece)
            return h("code", {}, piece.command);
        return h("a", { href: href(piece.path), onclick: () => goAndClick(piece.path, piece.button) }, piece.title);
    });
}
