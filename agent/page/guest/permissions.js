/* A guest's pool, and the roles that apply to it. */

import { grantForm, granteeCell, revokeForm } from "../cluster/access.js";
import { actionColumn, adminButton, formItem } from "../cluster/controls.js";
import { may } from "../core/rights.js";
import { query } from "../core/store.js";
import { card, facts, loaded, quiet } from "../widgets/basic.js";
import { table } from "../widgets/table.js";

const wordOf = ({ kind, name }) => `${kind}/${name}`;

export const guestPoolForm = (guest, pools, current) => ({
    title: `Change the pool of ${guest.name}`, edit: true, success: "Changed the pool", operation: "pool.set",
    text: "The roles that are granted on a pool apply to all its guests.",
    fields: [{ name: "pool", label: "Pool", type: "select", options: pools, value: current, placeholder: "None" }],
    request: ({ pool }) => pool ? { name: pool, add: [wordOf(guest)], move: true } : { name: current, remove: [wordOf(guest)] },
    command: ({ add }) => [`pool ${add ? "add" : "remove"}`, { guests: wordOf(guest) }],
});

export function guestGrantForm(guest) {
    const form = grantForm({ pools: [], guests: [] });
    return {
        ...form, title: `Grant a role on ${guest.name}`,
        fields: values => form.fields(values).filter(field => field.name !== "scope"),
        request: values => form.request({ ...values, guest: wordOf(guest) }),
    };
}

function grantsCard(guest, pool) {
    const grantee = grant => grant.user ?? `group ${grant.group}`;
    const scope = grant => grant.guest ? "this guest" : grant.pool ? `pool ${grant.pool}` : "the whole cluster";
    const key = grant => `grant-${grant.user ?? `@${grant.group}`}-${grant.guest ? "guest" : grant.pool ? "pool" : "cluster"}`;
    const applies = grant => grant.guest ? grant.guest === wordOf(guest) : !grant.pool || grant.pool === pool;
    return card({ title: "Roles", actions: adminButton("grants-add", "Grant a role", () => guestGrantForm(guest)) },
                quiet(may("viewer") ? "Some groups of a node, such as sudo, give a role without a grant." : "You see only your own roles."),
                loaded(query("acl.list", {}, { seconds: 15 }), grants => table({
                    id: "grants", label: "Roles", rows: grants.filter(applies), key, empty: "No granted role applies to this guest.",
                    columns: [
                        { title: "User or group", cell: granteeCell }, { title: "Role", cell: grant => grant.role }, { title: "Granted on", cell: scope },
                        actionColumn(key, grantee, grant => [grant.guest && formItem("revoke", "Revoke", () => revokeForm(grant), true)]),
                    ],
                })));
}

export function permissionsTab(guest) {
    return loaded(query("pool.list", {}, { seconds: 15 }), pools => {
        const pool = pools.find(one => one.guests.includes(wordOf(guest)))?.name;
        const actions = pools.length > 0 && adminButton("pool-edit", "Change pool", () => guestPoolForm(guest, pools.map(one => one.name), pool));
        return [card({ id: "pool", title: "Pool", actions }, pool ? facts([["Pool", pool]]) : quiet(`The guest is in ${may("viewer") ? "no pool" : "none of your pools"}.`)), grantsCard(guest, pool)];
    });
}
