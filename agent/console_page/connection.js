/* A connection to a console through the node's service. agent/guests/consoles/session.py describes the frames. */

/* global cockpit */

import { SOCKET, ServiceError, UNREACHABLE } from "../slipway/core/service.js";

const [INPUT, RESIZE] = [0, 1];
const MAX_PAYLOAD_BYTES = 0xffff;
const NEWLINE = 10;
const encoder = new TextEncoder();

const encodeNumber = number => [number >> 8, number & 0xff];

/* Connect, and resolve when the connection has ended. Rejects with a ServiceError if the console cannot be opened.
 * request: that of the operation `guest.console`. onOpen({ node, write, resize, close }) returns a function that receives the output. */
export function runSession(request, signal, onOpen) {
    return new Promise((resolve, reject) => {
        const channel = cockpit.channel({ payload: "stream", unix: SOCKET, binary: true });
        const close = () => channel.valid && channel.close();
        const sendFrame = (type, payload) => channel.valid && channel.send(Uint8Array.from([type, ...encodeNumber(payload.length), ...payload]));
        const write = data => {
            for (let start = 0; start < data.length; start += MAX_PAYLOAD_BYTES)
                sendFrame(INPUT, data.subarray(start, start + MAX_PAYLOAD_BYTES));
        };
        const resize = (rows, columns) => sendFrame(RESIZE, [rows, columns].flatMap(encodeNumber));
        let failure = UNREACHABLE;
        let line = [];
        // The HTTP head and the reply are lines. Everything after the reply is output.
        let receive = data => {
            for (const [index, byte] of data.entries()) {
                if (byte !== NEWLINE) {
                    line.push(byte);
                    continue;
                }
                const text = new TextDecoder().decode(Uint8Array.from(line));
                line = [];
                if (!text.startsWith("{"))
                    continue;
                const reply = JSON.parse(text);
                failure = reply.error;
                if (failure)
                    return close();
                receive = onOpen({ node: reply.result.node, write, resize, close });
                return receive(data.subarray(index + 1));
            }
        };
        signal.addEventListener("abort", close);
        channel.addEventListener("message", (_event, data) => receive(data));
        channel.addEventListener("control", (_event, { command }) => command === "done" && close());
        channel.addEventListener("close", () => {
            signal.removeEventListener("abort", close);
            if (failure)
                reject(new ServiceError(failure));
            else
                resolve();
        });
        const body = JSON.stringify({ request });
        channel.send(encoder.encode(`POST /v1/console HTTP/1.1\r\nHost: slipway\r\nContent-Length: ${encoder.encode(body).length}\r\n\r\n${body}`));
    });
}
