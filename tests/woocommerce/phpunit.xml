<?xml version="1.0"?>
<phpunit bootstrap="bootstrap.php" cacheResult="false" convertDeprecationsToExceptions="true" failOnRisky="true" failOnWarning="true" failOnEmptyTestSuite="true">
	<testsuites>
		<testsuite name="plugin"><directory>.</directory></testsuite>
	</testsuites>
	<php><ini name="error_reporting" value="-1"/></php>
</phpunit>
