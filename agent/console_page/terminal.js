/* Displays a serial console or a shell with xterm.js. Its scrollback outlasts a connection. */

/* global Terminal, FitAddon */

import { h } from "../slipway/core/dom.js";
import { ServiceError } from "../slipway/core/service.js";

const MISSING = { message: "The terminal cannot be loaded.", hint: "Run on this node: apt install libjs-xterm" };

function load(tag, properties) {
    return new Promise((resolve, reject) => document.head.append(
        h(tag, { ...properties, onload: resolve, onerror: () => reject(new ServiceError(MISSING)) })));
}

await Promise.all([
    load("link", { rel: "stylesheet", href: "xterm/xterm.css" }),
    ...["xterm.js", "fit.js"].map(name => load("script", { src: `xterm/${name}` })),
]);

export function createDisplay(element) {
    const terminal = new Terminal({ fontFamily: "monospace", fontSize: 14, scrollback: 5000, screenReaderMode: true });
    const fitting = new FitAddon.FitAddon();
    const observer = new ResizeObserver(() => fitting.fit());
    let connection = null;
    terminal.loadAddon(fitting);
    terminal.open(element);
    fitting.fit();
    observer.observe(element);
    terminal.onData(text => connection?.write(new TextEncoder().encode(text)));
    terminal.onBinary(text => connection?.write(Uint8Array.from(text, each => each.charCodeAt(0))));
    terminal.onResize(({ rows, cols }) => connection?.resize(rows, cols));
    return {
        attach(opened) {
            connection = opened;
            connection.resize(terminal.rows, terminal.cols);
            if (terminal.buffer.active.cursorX)
                terminal.write("\r\n");
            return data => terminal.write(data);
        },
        detach() { connection = null },
        focus: () => terminal.focus(),
        dispose() {
            observer.disconnect();
            terminal.dispose();
        },
    };
}
