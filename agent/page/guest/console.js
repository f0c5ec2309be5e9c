/* A guest's Console tab. The console is a page of its own, agent/console_page, which can also fill a window. */

import { h } from "../core/dom.js";
import { mayOnGuest } from "../core/rights.js";
import { card, emptyState } from "../widgets/basic.js";

export function consoleTab(guest) {
    if (!mayOnGuest("administrator", guest))
        return card({}, emptyState("You may not open this console", "A console requires the administrator role on the guest."));
    // The frame must not depend on the guest's node or state, because a change would reload it.
    return h("iframe", {
        id: `console-${guest.id}`, class: "slipway-console", title: `Console of ${guest.name}`, allow: "fullscreen",
        src: `../slipway-console/index.html?${new URLSearchParams({ kind: guest.kind, name: guest.name })}`,
    });
}
