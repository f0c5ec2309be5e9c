/* Creates a guest, with one form for each source. */

import { guests } from "../core/cluster.js";
import { may, mayOnAnyPool, mayOnGuest } from "../core/rights.js";
import { query } from "../core/store.js";
import { listPools, queryOffer } from "../guest/fields.js";
import { card, emptyState, header, link, tabs } from "../widgets/basic.js";
import { inlineForm } from "../widgets/form.js";
import { containerForm } from "./container.js";
import { importForm } from "./import.js";
import { listOffers, missingNodesAlert } from "./placement.js";
import { fromTemplateForm } from "./template.js";
import { cloudVmForm, isoVmForm } from "./vm.js";

/* What the forms can choose from. Each function reads the current data. */
const CHOICES = {
    offers: listOffers,
    offer: node => queryOffer(node).value,
    pools: listPools,
    downloads: () => query("image.list-available", {}, { seconds: 0 }).value?.templates.map(one => one.names[0]) ?? [],
    templates: () => guests().filter(guest => guest.template && mayOnGuest("operator", guest)),
    hasClusterRole: () => may("administrator"),
};

export function view([tab]) {
    if (!mayOnAnyPool("administrator"))
        return emptyState("You may not create guests", "That needs the role administrator on the cluster or on a pool.", link("Show all guests", ["guests"]));
    const item = (id, title, makeForm) => ({ id, title, render: () => card({}, inlineForm(`create-${id}`, () => makeForm(CHOICES)), missingNodesAlert()) });
    return [
        header({ title: "Create a guest", parent: ["Guests", ["guests"]] }),
        tabs(["create"], tab, [
            item("vm", "VM from a cloud image", cloudVmForm), item("iso", "VM from an ISO", isoVmForm), item("container", "Container", containerForm),
            item("template", "From a template", fromTemplateForm), may("administrator") && item("import", "Import", importForm),
        ]),
    ];
}
