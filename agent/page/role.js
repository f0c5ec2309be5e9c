/* The role of the logged-in user: viewer, guest operator or administrator. */

/* global cockpit */

const SLIPWAY = "/usr/bin/slipway";
const RIGHTS_MILLISECONDS = 30000;

export const LOOK = "look";
export const OPERATE = "operate";
export const ADMINISTER = "administer";

/* The output of `slipway acl show`. */
let rights = { role: null, has_grants: false, guests: {} };

/* Call onRole with the role, now and whenever administrative access or the user's grants change. */
export function follow(onRole) {
    const permission = cockpit.permission({ admin: true });
    let operates = false;
    const notify = () => {
        if (permission.allowed)
            onRole(ADMINISTER);
        else
            onRole(operates ? OPERATE : LOOK);
    };
    permission.addEventListener("changed", notify);
    mayOperate().then(answer => {
        operates = answer;
        notify();
    });
    const readRights = async () => {
        if (!permission.allowed && !operates && !cockpit.hidden) {
            try {
                rights = JSON.parse(await cockpit.spawn([SLIPWAY, "acl", "show", "--json"], { err: "ignore" }));
                notify();
            } catch {
                // The node's service checks each action anyway.
            }
        }
        window.setTimeout(readRights, RIGHTS_MILLISECONDS);
    };
    readRights();
}

/* Whether the user may start, stop and migrate a guest, by the role or by a grant. */
export function mayOperateGuest(role, guest) {
    const granted = rights.guests[`${guest.kind === "machine" ? "vm" : guest.kind}/${guest.name}`] ?? rights.role;
    // A member of the group sudo needs Cockpit's administrative access.
    return role !== LOOK || (rights.has_grants && ["operator", "administrator"].includes(granted));
}

/* Query sudo, because Cockpit does not report groups that come from a directory service. */
async function mayOperate() {
    try {
        await cockpit.spawn(["sudo", "-n", "-l", SLIPWAY, "guest", "start", "machine", "any"], { err: "ignore" });
        return true;
    } catch {
        return false;
    }
}

/* Run a Slipway command with a role's privileges. A sudo rule allows operators only certain commands. */
export function run(role, words) {
    const command = [SLIPWAY, ...words];
    if (role === ADMINISTER)
        return cockpit.spawn(command, { superuser: "require", err: "message" });
    // The node's service applies the user's grants.
    return cockpit.spawn(role === OPERATE ? ["sudo", "-n", ...command] : command, { err: "message" });
}
