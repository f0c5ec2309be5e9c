"""Container templates: catalogues, downloads, and the node's template store.

Every kind of source yields the same records. The fetcher turns a record into a verified file in the
store, which is itself a directory source with SHA256SUMS.
"""
