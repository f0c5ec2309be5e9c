/* The forms that upload, download and delete ISOs and cloud images. A `place` is { node, storage }. */

import { CHECKSUM_FIELD, nameUpload, parseChecksum, upload } from "./upload.js";

function checksumWord(text) {
    const parsed = parseChecksum(text);
    return parsed && `${parsed.algorithm}:${parsed.digest}`;
}

/* The command line cannot replace an image, and reads the file on the node. taken: the names of the storage's images. */
export const uploadImageForm = ({ node, storage }, taken) => ({
    title: `Upload an image to ${storage}`, submit: "Upload", success: ({ name }) => `Uploaded ${name}`, node, operation: "image.upload",
    text: "Keep this page open until the upload has finished.",
    fields: ({ file }) => [
        { name: "file", label: "ISO, cloud image, OVA file or Proxmox VE backup", type: "file", required: true },
        {
            name: "name", label: "Name", value: nameUpload(file), follow: true, required: true, help: "The name of an ISO ends in .iso.",
        },
        CHECKSUM_FIELD,
    ],
    danger: ({ name }) => taken.includes(name) && `The existing image ${name} will be overwritten.`,
    request: ({ file, name, checksum }) => ({ storage, name, file: `/path/to/${file.name}`, checksum: checksumWord(checksum) }),
    run: ({ file, name, checksum }, options) => upload({ node, destination: { storage, kind: "image", name }, file, checksum }, options),
});

/* The same form with a choice of the place. Each of the `places` also has a `title`. */
export function uploadAnywhere(places) {
    const formOf = ({ place }) => uploadImageForm(places.find(one => one.title === place) ?? places[0], []);
    return {
        ...formOf({}), title: "Upload an image", node: values => formOf(values).node, danger: false,
        fields: values => [{ name: "place", label: "Storage", type: "select", options: places.map(one => one.title), value: places[0].title, required: true }, ...formOf(values).fields(values)],
        text: "It replaces an unused image of the same name. Keep this page open until the upload has finished.",
        request: values => formOf(values).request(values), run: (values, options) => formOf(values).run(values, options),
    };
}

/* listOffers returns the names of the cloud images that the node's sources offer. */
export const downloadImageForm = ({ node, storage }, listOffers) => ({
    title: `Download an image to ${storage}`, submit: "Download", success: "Downloaded the image", node, operation: "image.download",
    fields: ({ source }) => [
        {
            name: "source", label: "URL or cloud image", required: true, options: listOffers?.() ?? [], secret: /^\w+:\/\/.*[@?]/.test(source), help: `${node} downloads the file. Enter a URL, or a name such as debian/13.`,
        },
        { name: "name", label: "Name", placeholder: "That of the source" },
        source?.includes("://") ? { ...CHECKSUM_FIELD, placeholder: "", required: true } : CHECKSUM_FIELD,
    ],
    request: ({ source, name, checksum }) => ({ source, storage, name, checksum: checksumWord(checksum) }),
});

export const deleteImageForm = ({ node, storage }, name) => ({
    title: `Delete ${name}?`, danger: `The image ${name} will be deleted from ${storage}. This cannot be undone.`, submit: "Delete",
    success: `Deleted ${name}`, node, operation: "image.delete", request: { image: `${storage}:${name}` },
});
