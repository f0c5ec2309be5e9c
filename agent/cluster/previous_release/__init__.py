"""The tunnelled ports that members with 0.4.0 call, and the clients that reach such members.

`agent.service.reconcile.previous_release` switches them on and off. agent/cluster/README.md lists
what to delete with this package.
"""
