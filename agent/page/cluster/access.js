/* The roles that are granted to users and groups. */

import { guests } from "../core/cluster.js";
import { compareText } from "../core/format.js";
import { may } from "../core/rights.js";
import { query } from "../core/store.js";
import { card, facts, label, loaded, quiet } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { actionColumn, adminButton, formItem } from "./controls.js";

export const ROLES = ["viewer", "operator", "administrator"];
const SCOPES = [{ value: "cluster", label: "The whole cluster" }, { value: "pool", label: "A pool" }, { value: "guest", label: "A guest" }];

/* The guests as KIND/NAME. */
export function guestWords() {
    return guests().map(({ kind, name }) => `${kind}/${name}`).sort(compareText);
}

function grantOptions({ users: [user] = [], groups: [group] = [], pool, guest }) {
    return { user, group, cluster: !pool && !guest };
}

function describeScope({ pool, guest }) {
    return pool ? `pool ${pool}` : guest ?? "the whole cluster";
}

function describeGrantee({ user, group }) {
    return user ?? `group ${group}`;
}

function queryAccounts() {
    return query("acl.accounts", {}, { seconds: 15 }).value;
}

/* kind: "users" or "groups". A directory's accounts cannot be listed, so any name is accepted. */
export function accountField(kind, chosen, more) {
    const options = queryAccounts()?.[kind] ?? [];
    const isOther = chosen && chosen !== "root" && !options.some(name => name.startsWith(chosen));
    return { name: "account", label: kind === "groups" ? "Group" : "User", required: true, options, help: isOther && "This node has no such local account.", ...more };
}

export function granteeCell(grant) {
    const unknown = may("viewer") && queryAccounts()?.[grant.user ? "unknown_users" : "unknown_groups"];
    return [describeGrantee(grant), unknown && unknown.includes(grant.user ?? grant.group) && [" ", label("orange", "unknown")]];
}

/* With `pool`, the form starts with that pool. */
export const grantForm = ({ pools, guests: words, pool }) => ({
    title: "Grant a role", submit: "Grant", success: "Granted the role", operation: "acl.grant",
    fields: ({ scope, kind, account }) => [
        { name: "kind", label: "Grant to", type: "select", options: [{ value: "users", label: "A user" }, { value: "groups", label: "A group" }], value: "users", required: true, half: true },
        accountField(kind ?? "users", account, { half: true, sets: ["users", "groups"] }),
        {
            name: "role", label: "Role", type: "select", options: ROLES, value: "viewer", required: true,
            help: "A viewer reads. An operator also starts, stops and migrates guests. An administrator changes everything.",
        },
        { name: "scope", label: "On", type: "select", options: SCOPES, value: pool && "pool", required: true, half: true },
        scope === "pool" && { name: "pool", label: "Pool", type: "select", options: pools, value: pool, required: true, half: true },
        scope === "guest" && { name: "guest", label: "Guest", type: "select", options: words, required: true, half: true },
    ],
    request: ({ kind, account, scope: _scope, ...rest }) => ({ [kind]: [account], ...rest }),
    command: request => ["acl grant", grantOptions(request)],
});

export const revokeForm = grant => ({
    title: "Revoke the role?", submit: "Revoke", success: "Revoked the role", operation: "acl.revoke",
    danger: `The role ${grant.role} of ${describeGrantee(grant)} on ${describeScope(grant)} will be revoked.`,
    request: { users: grant.user ? [grant.user] : [], groups: grant.group ? [grant.group] : [], pool: grant.pool, guest: grant.guest },
    command: request => ["acl revoke", grantOptions(request)],
});

export const showRightsForm = () => ({
    title: "Check a user's rights", submit: "Check", operation: "acl.show",
    fields: ({ user }) => [accountField("users", user, { name: "user" })],
    result: rights => facts([
        ["User", rights.user], ["Whole cluster", rights.role ?? "no role"],
        ...Object.entries(rights.pools).map(([name, role]) => [`Pool ${name}`, role]), ...Object.entries(rights.guests),
    ]),
});

export function accessTab() {
    const key = grant => `grant-${grant.user ?? `@${grant.group}`}-${grant.pool ? `pool-${grant.pool}` : grant.guest ?? "cluster"}`;
    const pools = query("pool.list").value?.map(pool => pool.name);
    const actions = [
        pools && adminButton("grants-add", "Grant a role", () => grantForm({ pools, guests: guestWords() })),
        adminButton("rights-check", "Check a user", showRightsForm),
    ];
    return card({ title: "Users and their roles", actions },
                quiet("Users are the accounts of the nodes or of your directory. Create local ones under This node, Accounts. " +
                    "Some groups of a node, such as sudo, give a role without a grant."),
                loaded(query("acl.list"), rows => table({
                    id: "grants", label: "Grants", rows, key, sort: "User or group", empty: "No roles have been granted.",
                    columns: [
                        { title: "User or group", cell: granteeCell, sort: describeGrantee },
                        { title: "Role", cell: grant => grant.role, sort: grant => grant.role },
                        { title: "On", cell: describeScope, sort: describeScope },
                        actionColumn(key, describeGrantee, grant => [formItem("revoke", "Revoke", () => revokeForm(grant), true)]),
                    ],
                })));
}
