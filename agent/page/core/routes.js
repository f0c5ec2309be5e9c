/* The views, each of which is a directory whose index.js exports view(path, options). */

import { may, rights } from "./rights.js";

/* The entries of the main navigation. `name` is the first segment of the URL. */
export const SECTIONS = [
    { name: "", title: "Dashboard", directory: "dashboard" },
    { name: "guests", title: "Guests", directory: "guests" },
    { name: "nodes", title: "Nodes", directory: "nodes" },
    { name: "storage", title: "Storage", directory: "storage" },
    { name: "backups", title: "Backups", directory: "backups", isOffered: () => may("viewer") },
    { name: "cluster", title: "Cluster", directory: "cluster", isOffered: () => !rights().is_limited },
    { name: "tasks", title: "Tasks", directory: "tasks" },
];

/* The titles and paths of Cockpit's own pages, which concern one node. */
export const NODE_PAGES = [
    ["System", "system"], ["Logs", "system/logs"], ["Drives", "storage"], ["NetworkManager", "network"], ["Accounts", "users"],
    ["Services", "system/services"], ["Terminal", "system/terminal"],
];

/* Returns { section, directory } for a URL's path, or undefined if the user has no such view. */
export function findRoute([name = "", ...rest]) {
    if (name === "create")
        return { section: "guests", directory: "create" };
    if (name === "guests" && rest.length)
        return { section: name, directory: "guest" };
    const found = SECTIONS.find(section => section.name === name && (section.isOffered?.() ?? true));
    return found && { section: name, directory: found.directory };
}
