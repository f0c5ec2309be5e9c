/* The settings of notifications, and silences. */

import { overview } from "../core/cluster.js";
import { time } from "../core/format.js";
import { ServiceError, call } from "../core/service.js";
import { query } from "../core/store.js";
import { card, codeBlock, facts, loaded } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { actionColumn, adminButton, durationField, formItem, nodeNames, parseDuration } from "./controls.js";

const FORMATS = ["auto", "generic", "slack", "mattermost", "rocketchat", "teams", "gotify", "ntfy"];
const SETTINGS = [
    { name: "mail", label: "Email recipients", type: "list" },
    { name: "sender", label: "Sender address" },
    { name: "smarthost", label: "Mail relay", placeholder: "HOST or HOST:PORT" },
    { name: "smarthost_user", label: "Relay user", advanced: true },
    { name: "smarthost_password", label: "Relay password", type: "password", advanced: true },
    { name: "smarthost_fingerprint", label: "Relay certificate (SHA-256)", advanced: true },
    { name: "webhook", label: "Webhook URL", type: "password" },
    { name: "webhook_format", label: "Webhook format", type: "select", options: FORMATS, required: true, advanced: true },
    { name: "heartbeat", label: "Heartbeat URL", type: "password", advanced: true },
];

const keyOf = name => name.replaceAll("_", "-");

/* The service does not reveal secrets. Their fields start empty, and a checkbox deletes one. */
function settingFields(setting, value, values) {
    if (setting.type !== "password")
        return [{ ...setting, value }];
    const clear = `clear_${setting.name}`;
    return [
        { ...setting, placeholder: value ? "Unchanged" : "", disabled: values[clear] },
        value && { name: clear, label: `Delete: ${setting.label}`, type: "checkbox", advanced: setting.advanced },
    ];
}

function settingStep({ name, type }, changed) {
    const key = keyOf(name);
    const step = (request, words = []) => ({ operation: "alerts.set", request: { key, ...request }, command: ["alerts set", { value: words }] });
    if (changed[`clear_${name}`])
        return step({ secret: "" });
    if (!(name in changed))
        return null;
    const values = [changed[name]].flat().filter(Boolean);
    return type === "password" ? step({ secret: changed[name] }) : step({ values }, values);
}

export const alertSettingsForm = settings => ({
    title: "Edit the notification settings", edit: true, success: "Saved the notification settings",
    fields: values => SETTINGS.flatMap(setting => settingFields(setting, settings[setting.name], values)),
    steps: (_values, changed) => SETTINGS.map(setting => settingStep(setting, changed)),
});

export const testAlertsForm = () => ({
    title: "Send a test notification", text: "This sends a message on each channel, and shows each server's reply.", submit: "Send",
    operation: "alerts.test", request: {},
    async run(_values, { signal }) {
        const lines = [];
        const failed = await call("alerts.test", {}, { signal, onMessage: ({ text }) => lines.push(text) });
        if (failed.length)
            throw new ServiceError({ message: `The test failed for: ${failed.join(", ")}`, hint: lines.join("\n") });
        return lines.join("\n");
    },
    result: replies => codeBlock(replies),
});

/* options: the names of nodes and current problems. */
export const silenceForm = options => ({
    title: "Silence notifications", submit: "Silence", success: "Added the silence", operation: "alerts.silence",
    fields: [
        { name: "name", label: "Problem or node", options, required: true, help: "A node's name silences all of its alerts." },
        durationField("time", "Duration", "4h"),
    ],
    request: values => ({ name: values.name, seconds: parseDuration(values.time) }),
    command: (_request, values) => ["alerts silence", { time: values.time }],
});

export const endSilenceForm = name => ({
    title: `End the silence of ${name}?`, text: "Notifications about it will be sent again.", submit: "End silence", success: "Ended the silence",
    operation: "alerts.silence", request: { name }, command: ["alerts silence", { end: true }],
});

function silencesCard(silences) {
    const key = ([name]) => `silence-${name}`;
    const problems = () => overview().value.problems.filter(one => one.name).map(one => ({ value: one.name, label: one.what }));
    return card({ title: "Silences", actions: adminButton("silences-add", "Add silence", () => silenceForm([...nodeNames(), ...problems()])) }, table({
        id: "silences", label: "Silences", rows: Object.entries(silences), key, empty: "No alert is silenced.",
        columns: [
            { title: "Silenced", cell: ([name]) => name },
            { title: "Until", cell: ([, end]) => time(end) },
            actionColumn(key, ([name]) => name, ([name]) => [formItem("end", "End silence", () => endSilenceForm(name))]),
        ],
    }));
}

export function alertsTab() {
    return loaded(query("alerts.show"), ({ settings, silences }) => {
        const shown = ({ name, type }) => (type === "password" && settings[name] ? "configured" : [settings[name]].flat().join(", ")) || "none";
        const actions = [adminButton("alerts-edit", "Edit", () => alertSettingsForm(settings)), adminButton("alerts-test", "Send a test", testAlertsForm)];
        return [
            card({ id: "alert-settings", title: "Notifications", actions },
                 facts(SETTINGS.filter(one => !one.advanced || settings[one.name]).map(one => [one.label, shown(one)]))),
            silencesCard(silences),
        ];
    });
}
