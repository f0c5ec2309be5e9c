/* Displays a VM's screen with noVNC. */

import RFB from "./novnc/core/rfb.js";

export function createDisplay(element) {
    let client = null;
    let socket = null;
    return {
        attach(connection) {
            // noVNC accepts any object that has a WebSocket's properties.
            socket = {
                send: connection.write, close: connection.close, readyState: WebSocket.OPEN, binaryType: "", protocol: "",
                onopen: null, onmessage: null, onerror: null,
            };
            client = Object.assign(new RFB(element, socket), { scaleViewport: true, background: "#000" });
            Object.assign(element.querySelector("canvas"), { tabIndex: 0, role: "application", ariaLabel: "The VM's screen" });
            return data => data.length && socket?.onmessage({ data });
        },
        detach() {
            const closed = socket;
            socket = null;
            if (closed) {
                // Otherwise noVNC logs an error if the user leaves during its handshake.
                client.disconnect();
                closed.onclose({});
            }
        },
        focus: () => client.focus({ preventScroll: true }),
        sendCtrlAltDel: () => client.sendCtrlAltDel(),
    };
}
