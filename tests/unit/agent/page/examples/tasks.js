import { cancelForm } from "../../../../../agent/page/tasks/list.js";

export default [[cancelForm, [{ id: "node1-5f3a91c0", operation: "backup.run", description: "slipway backup run web" }], {}]];
