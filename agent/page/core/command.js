/* The equivalent commands of a form, from its requests and the syntax that the node's command line reports.
 *
 * A step's command has its operation's name, and takes its values from the request. Otherwise the step has
 * `command: [name, more]`, where `more` has the values of the arguments that are not fields of the request. */

import { listSteps, sizeWord } from "./form.js";
import { query } from "./store.js";

const MASK = "********";

export function nameCommand({ operation, command }) {
    return (command?.[0] ?? operation).split(/[. ]/);
}

function formatArgument(argument, value) {
    const { option, switches, empty } = argument;
    if (value === undefined || value === null || JSON.stringify(value) === JSON.stringify(argument.default))
        return [];
    if (Object.keys(switches).length)
        return switches[value] ?? [];
    const items = value.constructor === Object ? Object.entries(value).map(pair => pair.join("=")) : [value].flat();
    const words = items.map(one => argument.is_size ? sizeWord(one) : String(one));
    if (!option)
        return words;
    if (value === "" || words.length === 0)
        return [option, empty];
    if (argument.is_secret)
        return [option, "-"];
    return (argument.commas ? [words.join(",")] : words).flatMap(word => /^-./.test(word) ? [`${option}=${word}`] : [option, word]);
}

export function listWords({ request, command }, syntax) {
    const values = { ...request, ...command?.[1] };
    const read = ({ path }) => path.reduce((found, key) => found?.[key], values);
    return [...syntax.words, ...syntax.arguments.flatMap(argument => formatArgument(argument, read(argument)))];
}

function quote(word) {
    return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/* The commands as text, without secrets. */
export function formatCommands(form, { fields, values, changed }) {
    const secrets = fields.filter(field => field.type === "password" || field.secret).map(field => field.name);
    const mask = found => Object.fromEntries(Object.entries(found).map(
        ([name, value]) => [name, secrets.includes(name) && value ? MASK : value]));
    return listSteps(form, { values: mask(values), changed: mask(changed) }).map(step => {
        const { value: syntax, error } = query("command.syntax", { words: nameCommand(step) }, { seconds: 60 });
        if (!syntax)
            return `# ${error?.message ?? "Loading…"}`;
        const line = listWords(step, syntax).map(quote).join(" ");
        return step.node ? `${line}  # on ${step.node}` : line;
    }).join("\n");
}
