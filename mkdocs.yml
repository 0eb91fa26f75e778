# SPDX-License-Identifier: Apache-2.0
# The manual as a static site: `make site`.
site_name: Hardtack
site_dir: build/site
strict: true
use_directory_urls: false
hooks: [scripts/site_links.py]
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
theme:
  name: material
  font: false  # The pages load nothing from other servers.
  features: [navigation.sections, navigation.footer, content.code.copy]
extra_css: [site.css]
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # These are the anchors that readers of the Markdown get.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
nav:
  - README.md
  - Start: [tutorial.md, concepts.md, comparison.md]
  - Program: [actors.md, kinds.md, services.md, calls.md, groups.md, entities.md, data.md, bugs.md, carrying.md, failures.md, postgres.md, kv.md, raft.md, testing.md]
  - Clients: [gateway.md, logins.md, json.md, grpc.md]
  - Languages: [cpp.md, python.md, javascript.md, erlang.md]
  - Operate: [operations.md, containers.md, upgrading.md, security.md, clustering.md, store-operations.md, store-by-hand.md, postgres-alone.md, restoring.md, tracing.md, inspect.md, troubleshooting.md]
  - Look up: [api.md, metrics.md, limits.md, log.md, performance.md, protocol.md]
  - Change: [architecture.md]
