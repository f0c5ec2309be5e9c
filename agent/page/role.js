/* The role of the logged-in user: viewer, guest operator or administrator. */

/* global cockpit */

const SLIPWAY = "/usr/bin/slipway";

export const LOOK = "look";
export const OPERATE = "operate";
export const ADMINISTER = "administer";

/* Call onRole with the role, now and whenever administrative access is turned on or off. */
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
    return cockpit.spawn(["sudo", "-n", ...command], { err: "message" });
}
