/* Uploads a file as one stream. agent/service/uploads.py receives it. */

import { bytes, duration } from "../core/format.js";
import { ServiceError, UNREACHABLE, call, post } from "../core/service.js";
import { openOwnChannel } from "../core/web-socket.js";

/* The node checks the file's format in this much of its start. */
const START_BYTES = 64 * 1024;
/* Cockpit limits a message to 128 KiB. Its bridge would buffer any amount, so only so much is sent ahead of the node's progress. */
const MESSAGE_BYTES = 120 * 1024;
const READ_BYTES = 16 * MESSAGE_BYTES;
const AHEAD_BYTES = 4 * READ_BYTES;
/* The upload's own socket does not report that the service has gone. */
const SILENCE_MILLISECONDS = 120000;
const REPORT_MILLISECONDS = 500;
/** @type {Record<number, Checksum["algorithm"]>} */
const ALGORITHMS = { 64: "sha256", 128: "sha512" };

/** @param {string | undefined} text */
export function parseChecksum(text) {
    const digest = /^(?:sha(?:256|512):)?([0-9a-f]+)$/.exec(text?.toLowerCase() ?? "")?.[1] ?? "";
    return digest.length in ALGORITHMS ? { algorithm: ALGORITHMS[digest.length], digest } : undefined;
}

/** @type {Field} */
export const CHECKSUM_FIELD = {
    name: "checksum", label: "Checksum", placeholder: "Optional", help: "The file's SHA-256 or SHA-512 digest.",
    validate: text => !parseChecksum(text) && "Enter 64 or 128 hexadecimal digits.",
};

/** A name that a storage accepts for a file.
 * @param {File | undefined} file */
export function nameUpload(file) {
    return file?.name.replace(/[^\w.+-]/g, "_");
}

/** @param {Blob} blob */
async function read(blob) {
    try {
        return new Uint8Array(await blob.arrayBuffer());
    } catch (error) {
        throw new ServiceError({ message: `The file cannot be read: ${error}` });
    }
}

/** @param {File} file
 * @param {string} partial The hidden file on the node.
 * @param {CallOptions} options */
function stream(file, partial, { node, signal, onMessage }) {
    const began = performance.now();
    const stop = new AbortController();
    let offset = 0;
    let nextReport = 0;
    let sending = Promise.resolve();
    let silence = 0;
    return new Promise((resolve, reject) => {
        /** @param {unknown} error */
        const fail = error => {
            reject(error);
            stop.abort();
        };
        /** @param {Message} message
         * @param {(data: Uint8Array) => void} write */
        const proceed = (message, write) => {
            clearTimeout(silence);
            silence = setTimeout(() => fail(new ServiceError(UNREACHABLE)), SILENCE_MILLISECONDS);
            const rate = message.done / (performance.now() - began) * 1000;
            if (performance.now() > nextReport) {
                nextReport = performance.now() + REPORT_MILLISECONDS;
                onMessage?.({ ...message, text: rate ? `${bytes(rate)}/s, ${duration((file.size - message.done) / rate)} left` : "Uploading" });
            }
            for (; offset < Math.min(file.size, message.done + AHEAD_BYTES); offset += READ_BYTES) {
                const reading = read(file.slice(offset, offset + READ_BYTES));
                sending = Promise.all([reading, sending]).then(([data]) => {
                    for (let start = 0; start < data.length; start += MESSAGE_BYTES)
                        write(data.subarray(start, start + MESSAGE_BYTES));
                });
                sending.catch(fail);
            }
        };
        signal?.addEventListener("abort", () => stop.abort());
        post("/v1/upload", { partial, size_bytes: file.size }, { node, signal: stop.signal, onMessage: proceed, open: openOwnChannel }).then(resolve, reject);
    }).finally(() => clearTimeout(silence));
}

/** Resolves with the path of the stored file's directory.
 * @param {{ node: string, destination: Destination, file: File, checksum?: string }} upload
 * @param {CallOptions} options Those of a form's `run`. */
export async function upload({ node, destination, file, checksum }, { onMessage, onTask, signal }) {
    const start = btoa(Array.from(await read(file.slice(0, START_BYTES)), code => String.fromCharCode(code)).join(""));
    const partial = await call("storage.upload.begin", { destination, size_bytes: file.size, start }, { node, signal });
    try {
        await stream(file, partial, { node, signal, onMessage });
        onMessage?.({ kind: "note", text: `Verifying ${destination.name}`, done: 0, total: 0 });
        await call("storage.upload.finish", { destination, partial, checksum: parseChecksum(checksum) }, { node, onMessage, onTask });
    } catch (error) {
        // If the node is unreachable, a later upload deletes the file.
        await call("storage.upload.cancel", { partial }, { node }).catch(() => null);
        throw error;
    }
    return partial.replace(/\/[^/]*$/, "");
}
