# SPDX-License-Identifier: Apache-2.0
"""The plugins that teach pytest our tests.  They work with pytest 7.2 and later, and use xdist and pytest-timeout if those are there."""
