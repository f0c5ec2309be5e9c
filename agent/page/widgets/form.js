/* Displays and submits forms, in a dialog or within a view. docs/development.md describes a form's properties. */

import { formatCommands } from "../core/command.js";
import { h } from "../core/dom.js";
import { FormState, findErrorField, listSteps, resolve } from "../core/form.js";
import { bytes } from "../core/format.js";
import { capitalize, explain } from "../core/hints.js";
import { call } from "../core/service.js";
import { redraw, refresh } from "../core/store.js";
import { alert, bar, button, buttons, codeBlock, details, failure, spinner } from "./basic.js";
import { formField } from "./fields.js";
import { toast, toastError } from "./toasts.js";

const CONFIRMATION = "confirmation";
let dialog = null;
const inline = new Map();
const submitted = new Set();

/** A task's latest message.
 * @param {{ text: string, done?: number, total?: number }} message */
export function progress({ text, done, total }) {
    if (total)
        return bar(text, done / total, `${bytes(done)} of ${bytes(total)}`, { neutral: true });
    return spinner(done ? `${text}: ${bytes(done)}` : text);
}

class Session {
    /* While the form is submitted: { message, task, controller }. */
    running = null;
    error = null;
    /* After success, if the form displays its result: { result }. */
    outcome = null;
    showsErrors = false;
    isVisible = true;

    constructor(id, form, onClose) {
        const typed = form.confirm && {
            name: CONFIRMATION, label: `To confirm, type ${form.confirm}`, required: true,
            validate: text => text !== form.confirm && "The text does not match.",
        };
        const fields = values => [...resolve(form.fields, values) ?? [], typed];
        Object.assign(this, { id, form, onClose, state: new FormState({ fields }) });
    }

    read() {
        const reading = this.state.read();
        const without = ({ [CONFIRMATION]: _typed, ...rest }) => rest;
        return { ...reading, values: without(reading.values), changed: without(reading.changed) };
    }

    close() {
        if (this.isVisible)
            this.onClose();
        this.isVisible = false;
        redraw();
    }

    async submit() {
        if (this.running)
            return false;
        const { form } = this;
        const reading = this.read();
        const [invalid] = Object.keys(reading.errors);
        Object.assign(this, { showsErrors: true, error: null });
        redraw();
        if (invalid) {
            this.#focus(invalid);
            return false;
        }
        if (form.edit && !Object.keys(reading.changed).length) {
            this.close();
            return false;
        }
        const warnings = [];
        // Only a single call is certain to finish without this page.
        const warnOfLeaving = event => (form.run || listSteps(form, reading).length > 1) && event.preventDefault();
        window.addEventListener("beforeunload", warnOfLeaving);
        try {
            const result = await this.#run(reading, warnings);
            if (warnings.length || !form.result)
                toast(warnings.length ? "warning" : "success", resolve(form.success, reading.values) ?? `${form.title}: done`, warnings.join("\n"));
            if (form.result)
                this.outcome = { result };
            else
                this.close();
            form.done?.(result, reading.values);
            return true;
        } catch (error) {
            if (warnings.length)
                toast("warning", form.title, warnings.join("\n"));
            this.#fail(reading, error);
            return false;
        } finally {
            window.removeEventListener("beforeunload", warnOfLeaving);
            this.running = null;
            submitted.delete(this);
            refresh();
        }
    }

    async #run(reading, warnings) {
        const running = this.running = { reading, message: { text: "Working…" }, task: null, controller: new AbortController() };
        submitted.add(this);
        const options = {
            onMessage: message => {
                if (message.kind === "warning")
                    warnings.push(message.text);
                running.message = message;
                redraw();
            },
            onTask: id => {
                running.task = id;
                redraw();
            },
        };
        if (this.form.run)
            return this.form.run(reading.values, { ...options, signal: running.controller.signal });
        let result;
        for (const { operation, request, node } of listSteps(this.form, reading)) {
            result = await call(operation, request, { ...options, node });
            running.task = null;
        }
        return result;
    }

    #fail(reading, error) {
        if (!this.isVisible) {
            toastError(`${this.form.title}: failed`, error);
            return;
        }
        this.error = { cause: error, field: findErrorField(reading, error) };
        this.#focus(this.error.field);
    }

    /* The control may be disabled or folded away until the next redraw. */
    #focus(name) {
        redraw();
        setTimeout(() => {
            const control = document.getElementById(name ? `${this.id}-input-${name}` : `${this.id}-error`);
            control?.closest("details")?.setAttribute("open", "");
            control?.focus();
        });
    }

    #cancel() {
        const { task, controller } = this.running;
        if (task)
            call("task.cancel", { id: task }).catch(error => Object.assign(this, { error: { cause: error } })).finally(redraw);
        else
            controller.abort();
    }

    #field(field, { fields, inputs, errors }) {
        const { name } = field;
        if (!name)
            return h("div", { class: "slipway-field" }, field.content);
        const cause = this.error?.field === name && this.error.cause;
        const isStale = field.type === "select" && inputs[name] !== "" && field.options?.length > 0;
        const error = cause ? explain(capitalize(cause.message), cause.hint, fields) : (this.showsErrors || isStale) && errors[name];
        return formField(`${this.id}-input-${name}`, field, inputs[name], error, input => {
            this.state.enter(name, input);
            if (cause)
                this.error = null;
            redraw();
        });
    }

    #body(reading) {
        const { form, id } = this;
        const group = fields => h("div", { class: "slipway-fields" }, fields.map(field => this.#field(field, reading)));
        const advanced = reading.fields.filter(field => field.advanced);
        const text = resolve(form.text, reading.values);
        const loss = resolve(form.danger, reading.values);
        const isComplete = Object.keys(reading.errors).every(name => name === CONFIRMATION);
        return h("fieldset", { id: `${id}-fields`, class: "slipway-stack", disabled: Boolean(this.running) },
                 text ? h("div", {}, text) : null,
                 loss ? alert("warning", loss) : null,
                 h("div", { id: `${id}-main` }, group(reading.fields.filter(field => !field.advanced))),
                 advanced.length > 0 && details(`${id}-advanced`, "Advanced", group(advanced)),
                 (form.operation || form.steps) && details(`${id}-equivalent`, "Equivalent command", codeBlock(
                     isComplete ? formatCommands(form, reading) || "# Nothing has changed." : "# Complete the form first.",
                     `${id}-command`)));
    }

    #buttons(reading, isDialog) {
        const { form, id, running } = this;
        if (running) {
            return [
                isDialog && !form.result && button("Continue in background", () => this.close(), { id: `${id}-background` }),
                (running.task || form.run) && button("Cancel task", () => this.#cancel(), { kind: "link", id: `${id}-abort` }),
            ];
        }
        const kind = resolve(form.danger, reading.values) ? "danger" : "primary";
        return [
            h("button", { id: `${id}-submit`, type: "submit", class: `pf-v6-c-button pf-m-${kind}` }, resolve(form.submit, reading.values) ?? "Save"),
            isDialog && button("Cancel", () => this.close(), { kind: "link", id: `${id}-cancel` }),
        ];
    }

    draw(isDialog) {
        const { form, id, running, error, outcome } = this;
        if (outcome) {
            return h("div", { id: `${id}-result`, class: "slipway-stack" }, form.result(outcome.result),
                     buttons(button("Close", () => this.close(), { kind: "primary", id: `${id}-close` })));
        }
        const current = this.read();
        // The operation changes the data from which the fields are derived.
        const reading = running?.reading ?? current;
        const onsubmit = event => {
            event.preventDefault();
            this.submit();
        };
        const isAtField = reading.fields.some(field => field.name && field.name === error?.field);
        return h("form", { id: `${id}-form`, class: "slipway-form slipway-stack", novalidate: true, onsubmit },
                 this.#body(reading),
                 error && !isAtField && h("div", { id: `${id}-error`, role: "alert", tabindex: -1 }, failure(error.cause, "danger", reading.fields)),
                 running && h("div", { id: `${id}-progress`, role: "status" }, progress(running.message)),
                 h("div", { id: `${id}-buttons`, class: "slipway-row" }, this.#buttons(reading, isDialog)));
    }
}

/** The work of this page that is no task of a node, such as an upload, and whose form is closed.
 * @returns {{ title: string, message: Message, cancel(): void }[]} */
export function listBackgroundWork() {
    return [...submitted].filter(one => !one.isVisible && !one.running.task).map(
        ({ form, running }) => ({ title: form.title, message: running.message, cancel: () => running.controller.abort() }));
}

/** Open a form in a dialog.
 * @param {Form} form */
export function openForm(form) {
    const opener = document.activeElement;
    dialog?.close();
    dialog = new Session("dialog", form, () => {
        dialog = null;
        document.getElementById("dialog")?.remove();
        opener?.focus();
    });
    redraw();
}

/** Submit a form that needs no input, and report its outcome in a notification. Resolves with true after success.
 * @param {Form} form */
export function perform(form) {
    return Object.assign(new Session("", form), { isVisible: false }).submit();
}

/* A form within a view. makeForm is called when the form appears; its input is discarded when the user leaves. */
export function inlineForm(id, makeForm) {
    if (!inline.has(id))
        inline.set(id, new Session(id, makeForm(), () => inline.delete(id)));
    return inline.get(id).draw(false);
}

/* Discard the forms of the view that the user has left. Submitted ones continue in the background. */
export function closeForms() {
    [...inline.values(), dialog].forEach(session => session?.close());
}

/* The open dialog, if any. The caller displays it with showModal. */
export function drawDialog() {
    const session = dialog;
    // A result, such as a new token, is displayed only once.
    const oncancel = event => session.running && session.form.result && event.preventDefault();
    return session && h("dialog", {
        id: "dialog", class: "slipway-dialog slipway-stack", "aria-labelledby": "dialog-title",
        oncancel, onclose: () => session.close(),
    }, h("h2", { class: "pf-v6-c-title pf-m-xl", id: "dialog-title" }, session.form.title), session.draw(true));
}
