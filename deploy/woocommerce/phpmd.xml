<?xml version="1.0"?>
<ruleset name="Stockraft">
	<description>Undefined variables and unused code.</description>
	<rule ref="rulesets/cleancode.xml/UndefinedVariable"/>
	<rule ref="rulesets/cleancode.xml/DuplicatedArrayKey"/>
	<rule ref="rulesets/unusedcode.xml/UnusedLocalVariable"/>
	<rule ref="rulesets/unusedcode.xml/UnusedPrivateField"/>
	<rule ref="rulesets/unusedcode.xml/UnusedPrivateMethod"/>
</ruleset>
