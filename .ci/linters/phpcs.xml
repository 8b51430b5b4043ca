<?xml version="1.0"?>
<!-- SPDX-License-Identifier: Apache-2.0 -->
<ruleset name="Holdfast">
  <rule ref="PSR12">
    <!-- A test script both declares functions and runs them. -->
    <exclude name="PSR1.Files.SideEffects"/>
  </rule>
</ruleset>
