/* A guest's console: index.html?kind=KIND&name=NAME. It connects again after a migration, a restart or a failover.
 * This is a Cockpit package of its own, because xterm.js needs inline styles, which the web UI's policy forbids. */

import { h, patch } from "../slipway/core/dom.js";
import { call } from "../slipway/core/service.js";
import { followTheme } from "../slipway/core/theme.js";
import { button, buttons, failure, quiet } from "../slipway/widgets/basic.js";
import { runSession } from "./connection.js";

const TYPES = {
    vnc: { title: "Screen", module: "./vnc.js" },
    serial: { title: "Serial console", module: "./terminal.js", hint: "Press Enter for a prompt." },
    shell: { title: "Shell", module: "./terminal.js" },
};
/* The key in localStorage of the type that the user has last chosen. */
const PREFERRED = "slipway:console";
const RETRY_MILLISECONDS = 2000;
/* Each attempt is in the audit log, so after this many that fail or end at once, the user must ask for the next. */
const ATTEMPTS = 3;
const SHORT_MILLISECONDS = 3000;

const options = new URLSearchParams(window.location.search);
const guest = { kind: options.get("kind"), name: options.get("name") };
const [controls, screen] = ["controls", "screen"].map(id => document.getElementById(id));
const state = { types: [], type: null, status: "", error: null, isConnected: false, hasGivenUp: false };
let display = null;
let controller = null;

function update(changes) {
    const { types, type, status, error, isConnected, hasGivenUp } = Object.assign(state, changes);
    screen.toggleAttribute("data-connected", isConnected);
    patch(controls, h(
        "div", { id: controls.id },
        h("div", { class: "slipway-header" },
          buttons(types.length > 1 && types.map(name => button(TYPES[name].title, () => choose(name), { id: `type-${name}`, kind: "link", pressed: name === type })),
                  h("span", { id: "status", class: "slipway-quiet", role: "status" }, status)),
          buttons(hasGivenUp && button("Connect", () => start(), { id: "connect", kind: "primary" }),
                  hasGivenUp && type === "serial" && error?.code === "conflict" &&
                      button("Disconnect the other session", () => start({ force: true }), { id: "take-over" }),
                  type === "vnc" && button("Ctrl+Alt+Del", () => display.sendCtrlAltDel(), { id: "ctrl-alt-del", disabled: !isConnected }),
                  document.fullscreenEnabled && button("Full screen", toggleFullScreen, { id: "full-screen" }),
                  window.frameElement && button("New window", moveToWindow, { id: "new-window" }))),
        error && h("div", { id: "error", role: "alert" }, failure(error, "warning")),
        type && quiet("Shift+Esc leaves the console. ", TYPES[type].hint)));
}

function choose(type) {
    localStorage.setItem(PREFERRED, type);
    start();
}

function toggleFullScreen() {
    return document.fullscreenElement ? document.exitFullscreen() : document.documentElement.requestFullscreen();
}

/* A serial console has only one session, so this one ends. */
function moveToWindow() {
    controller.abort();
    update({ status: "The console is in its own window.", error: null, isConnected: false, hasGivenUp: true });
    window.open(window.location.href, "_blank", "popup,width=1100,height=860");
}

async function showDisplay(type, signal) {
    const { createDisplay } = await import(TYPES[type].module);
    signal.throwIfAborted();
    if (type === state.type)
        return;
    display?.dispose?.();
    screen.replaceChildren(h("div"));
    display = createDisplay(screen.firstChild);
    update({ type });
}

/* Resolves with the session's duration in milliseconds. */
async function connect(request, signal, takesFocus) {
    await showDisplay(request.type, signal);
    const shown = display;
    let opened;
    await runSession(request, signal, connection => {
        opened = Date.now();
        const receive = shown.attach(connection);
        update({ status: `Connected on ${connection.node}`, error: null, isConnected: true });
        // The user may have gone on to another control meanwhile.
        if (takesFocus || (document.hasFocus() && document.activeElement === document.body))
            shown.focus();
        return receive;
    }).finally(shown.detach);
    return Date.now() - opened;
}

/* Stay connected until this is called again. force: disconnect another session from the serial console, once. */
async function start({ force = false } = {}) {
    controller?.abort();
    const { signal } = controller = new AbortController();
    const show = changes => signal.aborted || update({ error: null, isConnected: false, ...changes });
    let [attempts, isFirst] = [0, true];
    show({ status: "Connecting…", hasGivenUp: false });
    while (!signal.aborted) {
        try {
            const { running, types } = await call("guest.consoles", guest, { signal });
            const preferred = [isFirst ? null : state.type, localStorage.getItem(PREFERRED), types[0]];
            const type = preferred.find(each => types.includes(each));
            if (type) {
                attempts++;
                update({ types });
                if (await connect({ ...guest, type, force: force && isFirst }, signal, isFirst) > SHORT_MILLISECONDS)
                    attempts = 0;
                show({ status: "Connecting again…" });
            } else {
                attempts = 0;
                show({ status: running ? "This VM has neither a VNC display nor a serial console." : `Waiting for ${guest.name} to start…` });
            }
        } catch (error) {
            if (error.code === "forbidden")
                attempts = ATTEMPTS;
            show({ status: "Connecting again…", error });
        }
        if (attempts >= ATTEMPTS)
            return show({ status: "Disconnected", error: state.error, hasGivenUp: true });
        isFirst = false;
        await new Promise(resolve => setTimeout(resolve, RETRY_MILLISECONDS));
    }
}

// The console receives every other key, including Tab.
screen.addEventListener("keydown", event => {
    if (event.key !== "Escape" || !event.shiftKey)
        return;
    event.preventDefault();
    event.stopPropagation();
    // This makes noVNC release the Shift key in the VM.
    window.dispatchEvent(new Event("blur"));
    controls.querySelector("button")?.focus();
}, { capture: true });

document.title = `Console of ${guest.name}`;
followTheme();
start();
