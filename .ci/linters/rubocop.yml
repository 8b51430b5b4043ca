# SPDX-License-Identifier: Apache-2.0
AllCops:
  TargetRubyVersion: 3.1
  NewCops: disable
  SuggestExtensions: false

Layout/LineLength:
  Max: 120

# Size and complexity are judged in review.
Metrics:
  Enabled: false
