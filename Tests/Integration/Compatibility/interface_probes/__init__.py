# SPDX-License-Identifier: Apache-2.0
"""Probes that describe Holdfast's public interface as lines of text, one fact per line."""
