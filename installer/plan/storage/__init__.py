"""Plan the storage: the disks, their layouts, and the actions that create them."""

from installer.plan.storage.planner import plan_storage
from installer.plan.storage.pool_names import check_pool_name
from installer.plan.storage.preflight import plan_storage_preflight

__all__ = ["check_pool_name", "plan_storage", "plan_storage_preflight"]
