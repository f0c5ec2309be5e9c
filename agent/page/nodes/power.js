/* A node's BMC: its settings, its power and its locator light. */

import { may } from "../core/rights.js";
import { query } from "../core/store.js";
import { button, buttons, card, emptyState, facts, label, loaded } from "../widgets/basic.js";
import { openForm, perform } from "../widgets/form.js";

const STATUS_SECONDS = 30;

export const bmcForm = (name, bmc) => ({
    title: `BMC of ${name}`, submit: "Verify and save", success: `The BMC of ${name} is verified`, operation: "node.bmc.set",
    text: "Slipway logs in once, and checks that the BMC controls this node. A cluster with HA then fences the node through it.",
    fields: [
        { name: "url", label: "URL", value: bmc?.url, required: true, placeholder: "https://192.0.2.101", help: "https://HOST for Redfish, or ipmi://HOST" },
        { name: "username", label: "User name", value: bmc?.username, required: true, half: true },
        { name: "password", label: "Password", type: "password", required: !bmc, half: true },
        { name: "fingerprint", label: "Certificate's fingerprint", value: bmc?.fingerprint ?? undefined, help: "Leave it empty to be shown the one that the BMC presents." },
        { name: "compare", label: "Identify the server by", type: "select", value: bmc?.compare ?? "both", advanced: true,
          options: [{ value: "both", label: "UUID and serial number" }, { value: "uuid", label: "UUID" }, { value: "serial", label: "Serial number" }] },
    ],
    request: (_values, changed) => ({ name, ...changed }),
});

export const deleteBmcForm = name => ({
    title: `Forget the BMC of ${name}?`, submit: "Forget", operation: "node.bmc.delete", request: { name },
    text: "Only its watchdog will fence the node, which takes longer.",
});

export const powerOnForm = name => ({ title: `Power on ${name}`, success: `${name} is on`, operation: "node.power.on", request: { name } });

export const cutPowerForm = (name, action) => ({
    title: `${action === "off" ? "Power off" : "Reset"} ${name}?`, submit: action === "off" ? "Power off" : "Reset",
    danger: "The node is not shut down. Its guests are killed, and lose what they have not saved.", confirm: name,
    operation: `node.power.${action}`, request: { name, force: true },
});

export const locatorForm = (name, off) => ({
    title: `Locator light of ${name}`, success: `The light of ${name} is ${off ? "off" : "on"}`, operation: "node.locate", request: { name, off },
});

function powerCard(name) {
    const state = ({ power, serial, faults }) => facts([
        ["Power", label(power === "on" ? "green" : "grey", power)],
        serial && ["Serial number", serial],
        ...faults.map(fault => ["BMC's report", fault]),
    ]);
    return card({ id: "node-power", title: "Power" },
                loaded(query("node.power.status", { name }, { seconds: STATUS_SECONDS }), state),
                may("administrator") && buttons(
                    button("Power on", () => perform(powerOnForm(name)), { id: "power-on" }),
                    button("Power off", () => openForm(cutPowerForm(name, "off")), { id: "power-off" }),
                    button("Reset", () => openForm(cutPowerForm(name, "reset")), { id: "power-reset" }),
                    button("Locator on", () => perform(locatorForm(name, false)), { id: "locator-on" }),
                    button("Locator off", () => perform(locatorForm(name, true)), { id: "locator-off" })));
}

export function powerTab({ name }) {
    return loaded(query("node.bmc.list"), ({ [name]: bmc }) => {
        const edit = may("administrator") && button(bmc ? "Edit" : "Add BMC", () => openForm(bmcForm(name, bmc)), { id: "edit-bmc" });
        if (!bmc)
            return emptyState("The node has no BMC", "With one, Slipway controls the node's power, and fails its guests over sooner.", edit);
        return [
            may("operator") && powerCard(name),
            card({ id: "node-bmc", title: "BMC" }, facts([["URL", bmc.url], ["User name", bmc.username]]),
                 buttons(edit, may("administrator") && button("Forget", () => openForm(deleteBmcForm(name)), { id: "delete-bmc" }))),
        ];
    });
}
