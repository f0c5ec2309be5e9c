/* What the logged-in user may do. This only hides controls; the node's service checks every call. */

import { query } from "./store.js";

const ROLES = ["viewer", "operator", "administrator"];
const NONE = { user: "", role: null, has_grants: false, is_limited: false, pools: {}, guests: {} };

export function queryRights() {
    return query("acl.show", {}, { seconds: 30 });
}

/* The result of `slipway acl show --json`. */
export function rights() {
    return queryRights().value ?? NONE;
}

function includes(held, needed) {
    return ROLES.indexOf(held) >= ROLES.indexOf(needed);
}

/* Whether the user has at least this role on the whole cluster. */
export function may(role) {
    return includes(rights().role, role);
}

export function mayOnGuest(role, { kind, name }) {
    return may(role) || includes(rights().guests[`${kind}/${name}`], role);
}

export function mayOnPool(role, pool) {
    return may(role) || includes(rights().pools[pool], role);
}

/* Whether the user has the role on the cluster or on any pool, as creating a guest requires. */
export function mayOnAnyPool(role) {
    return may(role) || Object.values(rights().pools).some(held => includes(held, role));
}

/* Whether the user has any role. The node's service shows nothing to other accounts. */
export function hasRole() {
    return may("viewer") || rights().is_limited;
}
