/* Uploads a file in parts, because Cockpit's bridge holds each request in memory and a call is limited to 1 MiB. */

import { ServiceError, call } from "../core/service.js";

const PART_BYTES = 720 * 1024;
const ALGORITHMS = { 64: "sha256", 128: "sha512" };

export const CHECKSUM_FIELD = {
    name: "checksum", label: "Checksum", placeholder: "Optional", help: "The file's SHA-256 or SHA-512 digest.",
    validate: text => !parseChecksum(text) && "Enter 64 or 128 hexadecimal digits.",
};

/* Returns { algorithm, digest }, or undefined. */
export function parseChecksum(text) {
    const digest = /^(?:sha(?:256|512):)?([0-9a-f]+)$/.exec(text?.toLowerCase() ?? "")?.[1];
    const algorithm = ALGORITHMS[digest?.length];
    return algorithm && { algorithm, digest };
}

function readBase64(blob) {
    return new Promise((resolve, reject) => {
        const reader = new FileReader();
        reader.onload = () => resolve(reader.result.slice(reader.result.indexOf(",") + 1));
        reader.onerror = () => reject(new ServiceError({ message: `The file cannot be read: ${reader.error.message}` }));
        reader.readAsDataURL(blob);
    });
}

/* destination: { storage, kind, name }. The last argument is that of a form's `run`. */
export async function upload({ node, destination, file, checksum }, { onMessage, onTask, signal }) {
    const partial = await call("storage.upload.begin", { destination, size_bytes: file.size }, { node });
    const warnOfLeaving = event => event.preventDefault();
    window.addEventListener("beforeunload", warnOfLeaving);
    try {
        for (let offset = 0; offset < file.size; offset += PART_BYTES) {
            onMessage({ kind: "progress", text: `Uploading ${destination.name}`, done: offset, total: file.size });
            const data = await readBase64(file.slice(offset, offset + PART_BYTES));
            await call("storage.upload.write", { partial, offset, data }, { node, signal });
        }
        onMessage({ kind: "note", text: `Verifying ${destination.name}` });
        await call("storage.upload.finish", { destination, partial, checksum: parseChecksum(checksum) }, { node, onMessage, onTask });
    } catch (error) {
        // If the node is unreachable, a later upload deletes the file.
        await call("storage.upload.cancel", { partial }, { node }).catch(() => {});
        throw error;
    } finally {
        window.removeEventListener("beforeunload", warnOfLeaving);
    }
}
