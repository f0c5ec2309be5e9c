/* The event log of alerts and commands, loaded on request from `slipway events`. */

/* global cockpit */

import { h } from "./dom.js";
import { alert, button, card, levelName, quiet, table } from "./parts.js";

const COMMAND = ["slipway", "events", "--json", "--last", "100"];

export class History {
    #events = null;
    #error = null;

    /* onChange is called when there is more to show. */
    constructor(onChange) {
        this.onChange = onChange;
    }

    #ask() {
        cockpit.spawn(COMMAND, { err: "message" })
                .then(text => {
                    this.#events = JSON.parse(text).reverse();
                    this.#error = null;
                })
                .catch(error => {
                    this.#error = error.message;
                })
                .finally(() => this.onChange());
    }

    card() {
        return card("history", "Event log", true,
                    this.#error && alert("danger", this.#error),
                    this.#events?.length === 0 && quiet("No events."),
                    this.#events?.length > 0 && table("Event log", ["Time", "Event", "Source"], this.#events.map(rows)),
                    h("div", {}, button(this.#events ? "Refresh" : "Show the last 90 days", () => this.#ask(),
                                        { id: "history-ask" })));
    }
}

function rows(event, index) {
    const when = new Date(event.time * 1000).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "short" });
    const what = event.kind === "done" ? event.what : `${levelName(event.kind)}: ${event.what}`;
    return { id: `event-${index}`, cells: [when, what, event.who || event.node] };
}
