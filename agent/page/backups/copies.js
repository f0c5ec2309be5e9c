/* The choice that a restored or imported copy has. */

/** @type {Field} */
export const connectField = {
    name: "connect", type: "checkbox", label: "Connect the copy's network interfaces",
    help: "A copy has the same IP addresses as its original, so the two must not be connected together.",
};
