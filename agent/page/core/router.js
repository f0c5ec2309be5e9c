/* The URL of the displayed view: #/PATH?OPTIONS. Cockpit copies it to the browser's address bar. */

import { redraw } from "./store.js";

/* path: a list of segments; options: strings by name, of which empty ones are left out. */
export function href(path, options = {}) {
    const pairs = Object.entries(options).filter(([, value]) => value);
    const search = pairs.map(pair => pair.map(encodeURIComponent).join("=")).join("&");
    return `#/${path.map(encodeURIComponent).join("/")}${search && `?${search}`}`;
}

export function go(path, options) {
    window.location.hash = href(path, options);
}

const WANTED_MILLISECONDS = 15000;
let wanted = null;

/* Open a view, and click a button as soon as the view has it. The URL cannot say so, because any site can link to one. */
export function goAndClick(path, id) {
    wanted = id && { id, hash: href(path), until: Date.now() + WANTED_MILLISECONDS };
    go(path);
    redraw();
}

/* Call this after each redraw. */
export function clickWanted() {
    const button = wanted?.hash === window.location.hash && Date.now() < wanted.until && document.getElementById(wanted.id);
    if (button) {
        wanted = null;
        // The event of the new URL closes all forms, so it must come first.
        setTimeout(() => document.getElementById(button.id)?.click(), 50);
    }
}

/* Change some options of the current view, without a new entry in the browser's history. */
export function setOptions(changes) {
    const { path, options } = currentLocation();
    window.location.replace(href(path, { ...options, ...changes }));
    redraw();
}

export function currentLocation() {
    const [path, ...search] = window.location.hash.slice(1).split("?");
    return {
        path: path.split("/").filter(Boolean).map(decode),
        options: Object.fromEntries(new URLSearchParams(search.join("?"))),
    };
}

function decode(segment) {
    try {
        return decodeURIComponent(segment);
    } catch {
        return segment;
    }
}
