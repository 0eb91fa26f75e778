# SPDX-License-Identifier: Apache-2.0
"""The pytest plugins that find and run our tests.  They need pytest 7.2 or later, and use xdist and pytest-timeout if installed."""
