/* Starts, stops and migrates guests, and drains nodes. An error is displayed until the next action. */

import { ask, choice, tick } from "./dialog.js";
import { run } from "./role.js";

export class Actions {
    busy = new Map();
    errors = new Map();

    /* role() returns the user's role. onChange is called when the page must be redrawn. */
    constructor(role, onChange) {
        this.role = role;
        this.onChange = onChange;
    }

    start(guest) {
        return this.#do(guest, "starting", ["guest", "start", guest.kind, guest.name]);
    }

    async stop(guest) {
        const answer = await ask({
            title: `Stop ${guest.name}?`,
            text: guest.ha
                ? "The guest will be shut down. HA will not restart it until you start it."
                : `The guest will be shut down on ${guest.node}.`,
            yes: "Stop",
            danger: true,
            fields: guest.ha ? [] : [tick("force", "Force power off (unsaved data is lost)")],
        });
        if (!answer)
            return;
        const force = answer.force ? ["--force"] : [];
        await this.#do(guest, "stopping", ["guest", "stop", ...force, guest.kind, guest.name]);
    }

    async migrate(guest, nodes) {
        const answer = await ask({
            title: `Migrate ${guest.name}?`,
            text: `The VM will be live-migrated from ${guest.node} to another node.`,
            yes: "Migrate",
            fields: [choice("node", "Target node", nodes)],
        });
        if (answer)
            await this.#do(guest, `migrating to ${answer.node}`, ["migrate", guest.name, answer.node]);
    }

    async empty(name) {
        const answer = await ask({
            title: `Drain ${name}?`,
            text: "Its guests will migrate to other nodes. Containers that are not HA-managed will be shut down, " +
                "and will start again when maintenance ends.",
            yes: "Drain",
            fields: [tick("stay", "Do not migrate guests back afterwards")],
        });
        if (answer)
            await this.#do({ id: `node-${name}`, name }, "draining",
                           ["maintenance", "on", ...(answer.stay ? ["--stay"] : []), name]);
    }

    fill(name) {
        return this.#do({ id: `node-${name}`, name }, "ending maintenance", ["maintenance", "off", name]);
    }

    async #do(guest, what, words) {
        this.busy.set(guest.id, what);
        this.errors.clear();
        this.onChange(false);
        try {
            await run(this.role(), words);
        } catch (error) {
            this.errors.set(guest.id, { what: `${guest.name}: ${what} failed`, message: error.message });
        }
        this.busy.delete(guest.id);
        this.onChange(true);
    }
}
