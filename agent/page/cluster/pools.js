/* Pools, which group guests for permissions. */

import { query } from "../core/store.js";
import { card, loaded } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { grantForm, guestWords } from "./access.js";
import { actionColumn, adminButton, formItem, nameField } from "./controls.js";

export const createPoolForm = () => ({
    title: "Create a pool", submit: "Create", success: "Created the pool", operation: "pool.create",
    fields: [nameField(), { name: "comment", label: "Comment" }],
});

/* free: the guests that are in no pool. */
export const editPoolForm = ({ name, comment, guests }, free) => ({
    title: `Edit pool ${name}`, edit: true, success: `Saved pool ${name}`,
    fields: [
        { name: "comment", label: "Comment", value: comment },
        { name: "guests", label: "Guests", type: "checkboxes", options: [...guests, ...free], value: guests, help: "A guest can be in only one pool." },
    ],
    steps(values, changed) {
        const step = (request, action, guests) => ({ operation: "pool.set", request: { name, ...request }, command: [`pool ${action}`, { guests }] });
        const add = values.guests.filter(guest => !guests.includes(guest));
        const remove = guests.filter(guest => !values.guests.includes(guest));
        return [
            "comment" in changed && step({ comment: changed.comment }, "set"),
            add.length > 0 && step({ add }, "add", add), remove.length > 0 && step({ remove }, "remove", remove),
        ];
    },
});

export const deletePoolForm = ({ name }) => ({
    title: `Delete pool ${name}?`, danger: `The pool ${name} and all roles granted on it will be deleted. It must have no guests.`,
    submit: "Delete", success: `Deleted pool ${name}`, operation: "pool.delete", request: { name },
});

export function poolsTab() {
    const key = pool => `pool-${pool.name}`;
    return card({ title: "Pools", actions: adminButton("pools-add", "Create pool", createPoolForm) }, loaded(query("pool.list"), rows => {
        const free = () => guestWords().filter(word => !rows.some(pool => pool.guests.includes(word)));
        return table({
            id: "pools", label: "Pools", rows, key, empty: "There are no pools. With a pool, you can limit users to its guests.",
            columns: [
                { title: "Name", cell: pool => pool.name },
                { title: "Comment", cell: pool => pool.comment },
                { title: "Guests", cell: pool => pool.guests.map(word => word.replace(/^\w+\//, "")).join(", ") || "none" },
                actionColumn(key, pool => pool.name, pool => [
                    formItem("edit", "Edit", () => editPoolForm(pool, free())),
                    formItem("grant", "Grant a role", () => grantForm({ pools: rows.map(one => one.name), guests: guestWords(), pool: pool.name })),
                    formItem("delete", "Delete", () => deletePoolForm(pool), true),
                ]),
            ],
        });
    }));
}
