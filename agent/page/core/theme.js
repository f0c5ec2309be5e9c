/* Follows the light or dark theme that is selected in Cockpit's menu, or the system's preference. */

const KEY = "shell:style";

export function followTheme() {
    const system = window.matchMedia("(prefers-color-scheme: dark)");
    const apply = (chosen = localStorage.getItem(KEY) || "auto") => {
        const dark = chosen === "dark" || (chosen === "auto" && system.matches);
        document.documentElement.classList.toggle("pf-v6-theme-dark", dark);
    };
    window.addEventListener("storage", event => event.key === KEY && apply());
    window.addEventListener("cockpit-style", event => apply(event.detail.style));
    system.addEventListener("change", () => apply());
    apply();
}
