"""Gives each guest a number that is unique in the cluster, and that the guest keeps.

The numbers are one record of the cluster store, and not part of the definitions, so no copy of a
guest can duplicate one. The record is first written when a number is read or chosen.
"""
