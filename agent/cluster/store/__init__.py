"""The cluster store: typed records, their registry, and transactions.

The records are kept in the CIB (agent.cluster.pacemaker.cib), or in a directory on a standalone
node (agent.cluster.local_store).
"""
