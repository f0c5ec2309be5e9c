-- From version 3 to 4. Version 3 inferred a node from the boot target, which Hold and Retry
-- overwrote, so the node and a pending erasure are recovered from the history.

ALTER TABLE machines ADD COLUMN node TEXT;
ALTER TABLE machines ADD COLUMN node_reason TEXT NOT NULL DEFAULT '';
ALTER TABLE machines ADD COLUMN erase_pending INTEGER NOT NULL DEFAULT 0;

-- Each machine's last event that shows a node. Install again was only offered for a node.
CREATE TEMPORARY TABLE proofs (machine INTEGER PRIMARY KEY, event INTEGER NOT NULL);
INSERT INTO proofs
SELECT machine, max(id) FROM events
WHERE kind IN ('installed', 'ready', 'erase')
    OR (kind = 'failed' AND text GLOB 'restarted before it told that it is installed*')
GROUP BY machine;

-- That node is gone if an installer has prepared the disks since.
DELETE FROM proofs WHERE EXISTS (
    SELECT 1 FROM events
    WHERE machine = proofs.machine AND id > proofs.event
        AND kind = 'news' AND text IN ('disks ready', 'image unpacked')
);

UPDATE machines SET node = 'failed' WHERE id IN (SELECT machine FROM proofs);

-- Its state is the last one of the attempt that installed it, unless an installer has begun since.
UPDATE machines SET (node, node_reason) = (
    SELECT kind, iif(kind = 'failed' OR text GLOB 'there is a node on *', text, '') FROM events
    WHERE machine = machines.id AND kind IN ('installed', 'ready', 'failed') AND attempt = (
        SELECT max(attempt) FROM events
        WHERE machine = machines.id AND kind IN ('installed', 'ready')
    )
    ORDER BY id DESC LIMIT 1
)
WHERE node IS NOT NULL AND (
    SELECT kind FROM events
    WHERE machine = machines.id
        AND (kind IN ('installed', 'ready') OR (kind = 'news' AND text = 'plan made'))
    ORDER BY id DESC LIMIT 1
) != 'news';

UPDATE machines SET node = state, node_reason = reason WHERE boot = 'disk' AND state != 'installing';

-- A confirmation is for one installation, so a failure has used it up.
UPDATE machines SET erase_pending = 1
WHERE node IS NOT NULL AND state IN ('approved', 'held', 'installing') AND (
    SELECT kind FROM events
    WHERE machine = machines.id AND attempt = machines.attempt AND kind IN ('erase', 'failed')
    ORDER BY id DESC LIMIT 1
) = 'erase';

-- A node that was sent to the installer without the question boots from its disk again.
INSERT INTO events (machine, attempt, at, kind, text)
SELECT id, attempt, unixepoch(), node, 'its node is kept, because erasing it was not confirmed'
FROM machines WHERE state = 'approved' AND node IS NOT NULL AND NOT erase_pending;
UPDATE machines
SET state = node, reason = node_reason, percent = iif(node = 'ready', 100, 70), changed_at = unixepoch()
WHERE state = 'approved' AND node IS NOT NULL AND NOT erase_pending;

DROP TABLE proofs;
ALTER TABLE machines DROP COLUMN boot;
