# SPDX-License-Identifier: Apache-2.0
"""A hook for MkDocs that lets the search find a subject by its usual name.

The search ranks one word of a heading above a whole phrase in the text, so "hot code reload" would lead to "Close codes".
This hook adds such a phrase to the title under which the search lists its section.  The pages keep their headings.
"""
import json
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.exceptions import PluginError

TERMS = ("dead letter", "graceful shutdown", "hot code reload", "load shedding", "service discovery", "split brain", "zero-downtime deployment")


def on_post_build(config: MkDocsConfig) -> None:
    path = Path(config.site_dir, "search/search_index.json")
    index = json.loads(path.read_text())
    for term in TERMS:
        sections = [section for section in index["docs"] if term in " ".join(section["text"].lower().split())]
        if not sections:
            raise PluginError(f'No page has the words "{term}", which readers search for.')
        for section in sections:
            section["title"] += f" – {term}"
    path.write_text(json.dumps(index))
