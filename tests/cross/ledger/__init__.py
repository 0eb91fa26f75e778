# SPDX-License-Identifier: Apache-2.0
"""What entities.py and drills.py share: a cluster that hosts ledgers, a load on them, and a checker."""
