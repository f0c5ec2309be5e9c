/* The REST API, and the tokens with which programs use it. */

import { time } from "../core/format.js";
import { rights } from "../core/rights.js";
import { query } from "../core/store.js";
import { alert, card, codeBlock, facts, label, loaded } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { ROLES, accountField } from "./access.js";
import { actionColumn, adminButton, formItem, nameField, parseDuration } from "./controls.js";

const LIFETIMES = [...[1, 7, 30, 90, 365].map(days => ({ value: `${days}d`, label: days === 1 ? "In 1 day" : `In ${days} days` })), { value: "never", label: "Never" }];

export const switchApiForm = enabled => ({
    title: `${enabled ? "Enable" : "Disable"} the REST API?`, submit: enabled ? "Enable" : "Disable", success: `${enabled ? "Enabled" : "Disabled"} the REST API`,
    text: enabled && "All nodes will accept API requests from the network.",
    danger: !enabled && "Programs will no longer reach the API on any node. The tokens are kept.",
    operation: enabled ? "api.enable" : "api.disable", request: {},
});

export const createTokenForm = user => ({
    title: "Create an API token", submit: "Create", operation: "api.token.create",
    fields: values => [
        nameField([], { half: true }), accountField("users", values.user, { name: "user", value: user, half: true }),
        { name: "role", label: "Highest role", type: "select", options: ROLES, value: "viewer", required: true, half: true, help: "A token never has more rights than its user." },
        { name: "lifetime", label: "Expires", type: "select", options: LIFETIMES, value: "365d", required: true, half: true },
        { name: "comment", label: "Comment" },
    ],
    request: ({ lifetime, ...values }) => ({ ...values, expires: lifetime === "never" ? 0 : Math.floor(Date.now() / 1000) + parseDuration(lifetime) }),
    command: (_request, { lifetime }) => ["api token create", { ttl: lifetime }],
    result: ({ token, secret }) => [
        alert("info", "Copy the token now. Its secret is not shown again."), codeBlock(`${token.user}@pam!${token.name}=${secret}`, "secret"),
    ],
});

export const revokeTokenForm = ({ user, name }) => ({
    title: `Revoke API token ${name}?`, danger: `Programs that use the token ${name} of ${user} will lose their access.`, submit: "Revoke",
    success: `Revoked API token ${name}`, operation: "api.token.revoke", command: ["api token delete"], request: { user, name },
});

export const enableTokenForm = ({ user, name, disabled }) => ({
    title: `Enable API token ${name}?`, text: `The token is disabled because ${disabled}. Anyone who has its secret will have access again.`, submit: "Enable",
    success: `Enabled API token ${name}`, operation: "api.token.enable", command: ["api token enable"], request: { user, name },
});

function expiry({ expires }) {
    if (!expires)
        return "never";
    return expires * 1000 < Date.now() ? label("red", "expired") : time(expires);
}

function apiCard() {
    const status = query("api.status", {}, { seconds: 10 });
    const enabled = status.value?.enabled;
    const actions = status.value && adminButton("api-switch", enabled ? "Disable" : "Enable", () => switchApiForm(!enabled));
    return card({ id: "api", title: "REST API", actions }, loaded(status, ({ nodes, errors }) => facts([
        ["State", enabled ? label("green", "enabled") : label("grey", "disabled")], ...enabled ? Object.entries({ ...nodes, ...errors }) : [],
    ])));
}

export function tokensTab() {
    const key = token => `token-${token.user}-${token.name}`;
    const actions = adminButton("tokens-add", "Create token", () => createTokenForm(rights().user));
    return [apiCard(), card({ id: "api-tokens", title: "API tokens", actions }, loaded(query("api.token.list"), rows => table({
        id: "tokens", label: "API tokens", rows, key, empty: "There are no API tokens.",
        columns: [
            { title: "Name", cell: token => token.name, sort: token => token.name },
            { title: "User", cell: token => token.user, sort: token => token.user },
            { title: "Role", cell: token => token.role },
            { title: "State", cell: token => token.disabled ? label("red", "disabled") : "enabled" },
            { title: "Expires", cell: expiry },
            { title: "Comment", cell: token => token.comment },
            actionColumn(key, token => token.name, token => [
                ...token.disabled ? [formItem("enable", "Enable", () => enableTokenForm(token))] : [],
                formItem("revoke", "Revoke", () => revokeTokenForm(token), true),
            ]),
        ],
    })))];
}
