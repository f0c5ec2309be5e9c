/* The forms that add, edit, verify, maintain and remove a backup repository. */

import { nameField } from "../cluster/controls.js";

export const PERIODS = ["last", "daily", "weekly", "monthly", "yearly"];
/* For each type, the beginning of a location, an example, and the names of its login. */
const LOCATIONS = {
    storage: { title: "NFS, SMB or another storage", prefix: "storage:", example: "storage:nas/vault" },
    directory: { title: "Directory", prefix: "/", example: "/mnt/usb/vault" },
    sftp: { title: "SFTP", prefix: "sftp://", example: "sftp://backup@nas.example.org//srv/vault", secret: "SSH private key" },
    s3: { title: "S3", prefix: "s3:", example: "s3:https://s3.example.org/bucket/vault", username: "Access key", secret: "Secret key" },
    rest: { title: "REST server", prefix: "rest:", example: "rest:https://backup.example.org:8000/vault", username: "User", secret: "Server's password" },
};

function connectionFields(kind, old) {
    const { prefix, example, username, secret } = LOCATIONS[kind] ?? {};
    const isSftp = kind === "sftp";
    return [
        {
            name: "location", label: "Location", value: old.location, required: true, help: `For example: ${example}`,
            validate: text => !text.startsWith(prefix) && `It must begin with ${prefix}`,
        },
        username && { name: "username", label: username, value: old.username, required: kind === "s3", half: true },
        secret && {
            name: "secret", label: secret, type: isSftp ? "textarea" : "password", secret: true, half: !isSftp,
            required: !old.location && kind !== "rest", placeholder: old.location && "Unchanged",
        },
        isSftp && { name: "host_key", label: "Server's public host key", value: old.host_key, required: true, placeholder: "ssh-ed25519 AAAA…" },
        kind === "rest" && { name: "append_only", label: "The server is append-only, and applies the retention", type: "checkbox", value: old.append_only },
        kind === "s3" && { name: "region", label: "Region", value: old.region, advanced: true },
        username && { name: "ca_certificate", label: "CA certificate", type: "textarea", value: old.ca_certificate, advanced: true },
    ];
}

function maintenanceFields({ members, others }, old, isAppendOnly) {
    const number = (name, label, more) => ({ name, label, type: "number", value: old[name] || undefined, half: true, ...more });
    return [
        ...PERIODS.map(period => !isAppendOnly && number(`keep_${period}`, `Keep ${period}`, {
            help: period === "last" ? "Backups of each guest. Without any count, all are kept." : undefined,
        })),
        others.length > 0 && { name: "copy_to", label: "Off-site copy", type: "select", options: others, value: old.copy_to ?? undefined, placeholder: "None", half: true },
        { name: "window", label: "Maintenance window", value: old.window ?? "10:00-16:00", half: true, advanced: true },
        members.length > 1 && {
            name: "maintenance_node", label: "Maintenance node", type: "select", options: members, value: old.maintenance_node ?? undefined,
            placeholder: "Automatic", half: true, advanced: true,
        },
        number("verify_days", "Days to verify all data", { value: old.verify_days ?? 30, max: 250, advanced: true, help: "0 disables the verification." }),
        number("bandwidth_mib", "Bandwidth limit in MiB/s", { placeholder: "None", advanced: true }),
        {
            name: "test_vms", label: "Guests for restore tests", value: old.test_vms?.join(", "), placeholder: "None", advanced: true,
            help: "The newest backup of each is booted as a temporary copy without a network.",
        },
        number("test_days", "Days between restore tests", { value: old.test_days ?? 7, min: 1, max: 366, advanced: true }),
        { name: "test_storage", label: "Storage for restore tests", value: old.test_storage ?? undefined, placeholder: "As in the backup", half: true, advanced: true },
    ];
}

/* As on the command line, numbers are text, and a cleared value restores the default. */
function toSettings(changed) {
    return Object.fromEntries(Object.entries(changed).map(([name, value]) => [name, value === "" ? null : typeof value === "number" ? String(value) : value]));
}

function settingOptions(settings, secret) {
    const given = Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, value === null ? "" : value]));
    return { ...given, ca_certificate: given.ca_certificate && "ca.crt", secret_file: secret && "-" };
}

function locationFields(kind, usual = "storage", location = undefined) {
    const [place, ...login] = connectionFields(kind, {});
    return [
        {
            name: "kind", label: "Type", type: "select", value: usual, required: true, half: true,
            options: Object.entries(LOCATIONS).map(([value, { title }]) => ({ value, label: title })),
        },
        { ...place, value: kind === usual ? location : undefined, follow: true }, ...login,
    ];
}

/* The nodes would use a mistyped password without complaint, until they are lost. */
function passwordFields(password, more) {
    return [
        { name: "password", label: "Encryption password", type: "password", half: true, ...more },
        {
            name: "again", label: "Repeat the password", type: "password", half: true, required: Boolean(password),
            validate: text => text !== password && "The passwords differ.",
        },
    ];
}

const describeCreation = ({ settings, secret, password }) => ["backup repository create", {
    ...settingOptions(settings, secret), password_file: password && (secret ? "password.txt" : "-"), hide_password: !password,
}];

/** The first repository with its job.
 * @param {string | undefined} storage A shared storage that holds files.
 * @returns {Form} */
export const setUpBackupsForm = storage => ({
    title: "Set up backups", submit: "Set up", success: "Added the repository vault and the job nightly",
    text: "This creates the encrypted repository vault, and the job nightly, which backs up all guests and the settings to it. " +
        "Choose a location that would survive the loss of the guests' disks.",
    fields: ({ kind, password }) => [
        ...locationFields(kind, storage ? "storage" : "directory", storage && `storage:${storage}/vault`),
        ...passwordFields(password, { required: true, help: "Keep it outside the cluster. If all nodes are lost, nothing can be restored without it." }),
        { name: "calendar", label: "Schedule", value: "02:00", required: true, half: true, help: "A systemd calendar event, such as Sat 03:00." },
        { name: "keep", label: "Backups to keep per guest", type: "number", min: 1, value: 7, required: true, half: true },
    ],
    steps({ kind: _kind, again: _again, secret, password, calendar, keep, ...given }) {
        const request = { name: "vault", settings: Object.fromEntries(Object.entries(given).filter(([, value]) => value)), secret, password };
        return [
            { operation: "backup.repository.add", request, command: describeCreation(request) },
            { operation: "backup.schedule", request: { name: "nightly", calendar, target: "vault", keep }, command: ["backup job create"] },
        ];
    },
});

/* choices: { members, others }, the names of the nodes and of the other repositories. */
export const addRepositoryForm = choices => ({
    title: "Add a backup repository", submit: "Add", success: "Added the repository", operation: "backup.repository.add",
    fields: ({ kind, password, append_only: isAppendOnly }) => [
        nameField(choices.others, { half: true }),
        ...locationFields(kind),
        ...passwordFields(password, {
            help: "Keep it outside the cluster. If the cluster has a backup certificate, a new repository needs none: the certificate's key opens it.",
        }),
        ...maintenanceFields(choices, {}, isAppendOnly),
    ],
    request: (_values, { name, kind: _kind, again: _again, secret, password, ...changed }) => ({ name, settings: toSettings(changed), secret, password }),
    command: describeCreation,
});

/* In the following forms, the first argument is an element of the result of backup.repository.list. */
export const editRepositoryForm = ({ name, kind, settings: old }, choices) => ({
    title: `Edit repository ${name}`, edit: true, success: `Saved repository ${name}`, operation: "backup.repository.set",
    fields: ({ append_only: isAppendOnly }) => [...connectionFields(kind, old), ...maintenanceFields(choices, old, isAppendOnly && old.append_only)],
    danger: values => {
        const counts = PERIODS.map(period => [old[`keep_${period}`], values[`keep_${period}`] ?? 0]);
        const keepsFewer = counts.every(([before]) => !before) || counts.some(([before, after]) => after < before);
        return keepsFewer && counts.some(([, after]) => after) && "The next maintenance will delete the backups that this retention does not keep.";
    },
    request: (_values, { secret, ...changed }) => ({ name, settings: toSettings(changed), secret }),
    command: ({ settings, secret }) => ["backup repository set", settingOptions(settings, secret)],
});

export const verifyRepositoryForm = ({ name }) => ({
    title: `Verify ${name}?`, text: "This reads all data in the repository, which can take hours. Backups continue meanwhile.", submit: "Verify",
    success: `Found no damage in ${name}`, operation: "backup.verify", request: { target: name },
});

export const maintainRepositoryForm = ({ name }) => ({
    title: `Run the maintenance of ${name}?`, submit: "Run now", success: `Maintained ${name}`,
    text: "This verifies a part of the data, updates the off-site copy, and deletes the backups that have expired.",
    operation: "backup.repository.maintain", request: { name },
});

export const repairRepositoryForm = ({ name }) => ({
    title: `Repair ${name}?`, submit: "Repair", success: `${name} has no damage`, operation: "backup.repository.repair",
    text: "This removes the damaged data, and lists the backups that need it. A new backup of their guests may heal them.",
    fields: [{ name: "delete_damaged", label: "Delete the backups that have lost data", type: "checkbox" }],
    danger: values => values.delete_damaged && "Every backup that has lost data will be deleted, even if it is protected.",
    request: values => ({ name, ...values }),
});

export const removeRepositoryForm = ({ name }) => ({
    title: `Remove repository ${name}?`, submit: "Remove", confirm: name, success: `Removed repository ${name}; its data was kept`,
    danger: `The stored password of ${name} will be deleted. Its backups are kept, but can be read only with that password or the key of the backup certificate.`,
    operation: "backup.repository.remove", command: ["backup repository delete"], request: { name },
});
