"""Where guests may run and should run: rules, the planner, and Pacemaker's constraints."""
