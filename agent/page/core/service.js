/* Calls operations of the node's service, as the logged-in user. */

/* global cockpit */

export const SOCKET = "/run/slipway/api.socket";
const RECONNECT_MILLISECONDS = 2000;
const RECONNECT_ATTEMPTS = 30;
const NUDGE_MILLISECONDS = 50;
/* The service accepts 64 connections from one user, who may have several windows. */
const PARALLEL_POLLS = 16;

/* An operation's failure. The code "cancelled" means that the user has cancelled the call or its task. */
export class ServiceError extends Error {
    /** @param {{ message: string, where?: string | null, hint?: string | null, code?: string, field?: string }} failure */
    constructor({ message, where = null, hint = null, code = "failed", field = "" }) {
        super(message);
        Object.assign(this, { where, hint, code, field });
    }
}

/** Run an operation, wait for its task if it starts one, and resolve with the result. Rejects with a ServiceError.
 * node: the member that must run it; onMessage: called with each message; onTask: called with the task's ID;
 * signal: an AbortSignal that ends the connection. A change continues anyway.
 * @template {keyof Operations} Name
 * @param {Name} operation
 * @param {Operations[Name]["request"]} request
 * @param {CallOptions} [options]
 * @returns {Promise<Result<Name>>} */
export async function call(operation, request = {}, options = {}) {
    const reply = await send(operation, request, options);
    if (!reply.task)
        return reply.result;
    options.onTask?.(reply.task);
    const task = await followTask(reply.task, options);
    if (task.error)
        throw new ServiceError(task.error);
    if (task.state === "cancelled")
        throw new ServiceError({ message: "The task was cancelled.", code: "cancelled" });
    if (task.state === "interrupted")
        throw new ServiceError({ message: `The task was killed, or ${task.node} rebooted.`, hint: "Check the result." });
    return task.result;
}

let openPolls = 0;
const waitingPolls = [];

/* Like call, for a query that a view repeats. */
export async function poll(operation, request, options) {
    if (openPolls < PARALLEL_POLLS)
        openPolls++;
    else
        await new Promise(resolve => waitingPolls.push(resolve));
    try {
        return await call(operation, request, options);
    } finally {
        if (waitingPolls.length)
            waitingPolls.shift()();
        else
            openPolls--;
    }
}

/* Report each of a task's messages once, also across restarts of the service, and resolve with the ended task. */
export async function followTask(id, { onMessage, signal }) {
    let skip = 0;
    let attempts = 0;
    const count = message => {
        skip += message.kind !== "progress";
        attempts = 0;
        onMessage?.(message);
    };
    for (;;) {
        try {
            return (await send("task.log", { id, follow: true, skip }, { onMessage: count, signal })).result;
        } catch (error) {
            if (error.code !== "unavailable")
                throw error;
            if (++attempts > RECONNECT_ATTEMPTS) {
                const message = `The outcome of task ${id} is unknown: ${error.message}`;
                throw new ServiceError({ message, hint: "It may still be running.", code: error.code });
            }
            await new Promise(resolve => setTimeout(resolve, RECONNECT_MILLISECONDS));
        }
    }
}

function send(operation, request, options) {
    return post(`/v1/operations/${operation}`, request, options);
}

/** Cockpit's HTTP channel would hold one of the bridge's few threads for each open call, so this uses a plain stream.
 * With HTTP/1.0, the response has no chunks. Its head has no line that begins with a brace.
 * @param {string} route
 * @param {object} request
 * @param {Omit<CallOptions, "onMessage"> & { open?: Function, onMessage?: (message: Message, write: (data: Uint8Array) => void) => void }} options */
export function post(route, request, { node = "", onMessage, signal, open }) {
    return new Promise((resolve, reject) => {
        const cancelled = () => new ServiceError({ message: "The request was cancelled.", code: "cancelled" });
        if (signal?.aborted)
            throw cancelled();
        const channel = (open ?? cockpit.channel)({ payload: "stream", unix: SOCKET, binary: true });
        const decoder = new TextDecoder();
        const abort = () => channel.close("cancelled");
        let rest = "";
        let outcome = null;
        let nudge;
        // cockpit-tls 337 can hold back the end of a message, and spins, until the next one arrives.
        const write = bytes => {
            clearTimeout(nudge);
            if (!channel.valid)
                return;
            channel.send(bytes);
            nudge = setTimeout(() => channel.valid && channel.send(new Uint8Array()), NUDGE_MILLISECONDS);
        };
        signal?.addEventListener("abort", abort);
        channel.addEventListener("message", (_event, data) => {
            const lines = decoder.decode(data, { stream: true }).split("\n");
            lines[0] = rest + lines[0];
            rest = lines.pop();
            for (const reply of lines.filter(line => line.startsWith("{")).map(line => JSON.parse(line))) {
                if (reply.message)
                    onMessage?.(reply.message, write);
                else
                    outcome = reply;
            }
            // Only the shell's channels report that the service has closed the connection.
            if (outcome && open)
                channel.close();
        });
        channel.addEventListener("control", (_event, { command }) => command === "done" && channel.close());
        channel.addEventListener("close", () => {
            signal?.removeEventListener("abort", abort);
            if (signal?.aborted)
                reject(cancelled());
            else if (!outcome || outcome.error)
                reject(new ServiceError(outcome?.error ?? UNREACHABLE));
            else
                resolve(outcome);
        });
        const encoder = new TextEncoder();
        const body = JSON.stringify({ request, node });
        write(encoder.encode(`POST ${route} HTTP/1.0\r\nContent-Length: ${encoder.encode(body).length}\r\n\r\n${body}`));
    });
}

export const UNREACHABLE = {
    message: "The node's service does not respond.",
    hint: "Check it with: systemctl status slipway-api",
    code: "unavailable",
};
