/* Creates DOM elements, and updates the displayed tree to match a new one. */

const SVG = "http://www.w3.org/2000/svg";
const SVG_TAGS = new Set(["svg", "g", "path", "line", "polyline", "polygon", "rect", "circle", "text"]);
const CONTROLS = new Set(["input", "select", "textarea"]);
/* An element's handlers and form values, which are not attributes. */
const PROPERTIES = Symbol("properties");

/** Create an element. Properties are attributes, on… handlers, and style as an object (the Content Security
 * Policy forbids style attributes). Children are elements, strings or lists; null and false are skipped.
 * @param {string} tag
 * @param {Record<string, unknown>} [properties]
 * @param {...Child} children
 * @returns {HTMLElement} */
export function h(tag, properties = {}, ...children) {
    const element = SVG_TAGS.has(tag) ? document.createElementNS(SVG, tag) : document.createElement(tag);
    element.append(...children.flat(Infinity).filter(child => !isAbsent(child)));
    for (const [name, value] of Object.entries(properties)) {
        if (name.startsWith("on") || (CONTROLS.has(tag) && (name === "value" || name === "checked"))) {
            if (value !== undefined)
                (element[PROPERTIES] ??= {})[name] = value;
        } else if (name === "style") {
            Object.assign(element.style, value);
        } else if (!isAbsent(value)) {
            element.setAttribute(name, value === true ? "" : value);
        }
    }
    return Object.assign(element, element[PROPERTIES]);
}

function isAbsent(value) {
    return value === null || value === undefined || value === false;
}

/* Update the displayed tree, changing only what differs, so that focus, selection and open details are
 * preserved. Children are matched by id or, if they have none, by position. The children of an element with
 * data-keep belong to other code, and are left alone. */
export function patch(shown, wanted) {
    if (shown.nodeType === Node.TEXT_NODE) {
        if (shown.data !== wanted.data)
            shown.data = wanted.data;
        return;
    }
    patchAttributes(shown, wanted);
    if (!wanted.hasAttribute("data-keep"))
        patchChildren(shown, wanted);
    patchProperties(shown, wanted);
}

function patchAttributes(shown, wanted) {
    for (const name of shown.getAttributeNames()) {
        if (!wanted.hasAttribute(name) && name !== "open")
            shown.removeAttribute(name);
    }
    for (const name of wanted.getAttributeNames()) {
        const value = wanted.getAttribute(name);
        // The user opens and closes details.
        if (name === "open" || shown.getAttribute(name) === value)
            continue;
        if (name === "style")
            shown.style.cssText = value;
        else
            shown.setAttribute(name, value);
    }
}

function patchProperties(shown, wanted) {
    const properties = wanted[PROPERTIES];
    for (const name in shown[PROPERTIES]) {
        if (name.startsWith("on") && !properties?.[name])
            shown[name] = null;
    }
    for (const name in properties) {
        if (shown[name] !== properties[name])
            shown[name] = properties[name];
    }
    shown[PROPERTIES] = properties;
}

/* An element that is moved loses the focus, and a frame is reloaded. So obsolete siblings are removed instead. */
function patchChildren(shown, wanted) {
    const stays = new Set([...wanted.children].map(one => one.id));
    const known = new Map();
    for (const one of [...shown.children].filter(one => one.id)) {
        if (stays.has(one.id))
            known.set(one.id, one);
        else
            one.remove();
    }
    let place = shown.firstChild;
    const removeNext = () => {
        const next = place.nextSibling;
        place.remove();
        place = next;
    };
    for (const fresh of [...wanted.childNodes]) {
        const kept = fresh.id ? known.get(fresh.id) : place;
        if (!kept || kept.nodeName !== fresh.nodeName || (kept.id ?? "") !== (fresh.id ?? "")) {
            shown.insertBefore(fresh, place);
            continue;
        }
        known.delete(fresh.id);
        while (place !== kept && !place.id)
            removeNext();
        if (kept === place)
            place = place.nextSibling;
        else
            shown.insertBefore(kept, place);
        patch(kept, fresh);
    }
    while (place)
        removeNext();
}
