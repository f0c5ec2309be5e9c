/* A channel on a WebSocket of its own. Its data is not copied through Cockpit's shell, and delays no other call. */

/** It has as much of a Cockpit channel as core/service.js uses.
 * @param {object} options Those of `cockpit.channel`. */
export function openOwnChannel(options) {
    const query = btoa(JSON.stringify({ ...options, binary: "raw" }));
    const socket = new WebSocket(`${cockpit.transport.uri(`channel/${cockpit.transport.csrf_token}`)}?${query}`);
    socket.binaryType = "arraybuffer";
    const opened = new Promise(resolve => { socket.addEventListener("open", resolve) });
    return {
        valid: true,
        /** @param {Uint8Array} data */
        send: data => opened.then(() => socket.readyState === WebSocket.OPEN && socket.send(data)),
        close: () => socket.close(),
        /** @param {string} type
         * @param {(event: Event, data: ArrayBuffer) => void} listener */
        addEventListener: (type, listener) => socket.addEventListener(type, event => listener(event, /** @type {MessageEvent} */ (event).data)),
    };
}
