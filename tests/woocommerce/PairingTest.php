<?php
/** Only the paired site may act as the channel, and a deleted plugin must leave nothing behind. */

use Stockraft\{Client, Pairing, Settings};

final class PairingTest extends PluginCase {

	/** Posts the settings form, and returns the page. */
	private function submit( array $form ): string {
		$_POST = $form + array( '_wpnonce' => 'nonce of stockraft' );
		ob_start();
		try {
			( new Settings() )->render();
			return ob_get_contents();
		} finally {
			ob_end_clean();
		}
	}

	public function test_the_signature_matches_the_vector_of_standard_webhooks(): void {
		$pairing = Pairing::parse( self::code( array( 'secret' => 'whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw' ) ) );
		$this->assertSame( 'v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=', $pairing->sign( 'msg_p5jXN8AQM9LWM0D4loKWxJek', 1614265330, '{"test": 2432232314}' ) );
	}

	public function test_a_request_is_signed_and_names_the_site(): void {
		$this->check_out();
		[ 'headers' => $headers, 'body' => $body ] = site()->requests[0];
		$this->assertSame( Pairing::load()->sign( $headers['webhook-id'], $headers['webhook-timestamp'], $body ), $headers['webhook-signature'] );
		$this->assertSame( 'https://shop.example/', $headers['x-wc-webhook-source'] );
	}

	public function test_malformed_codes_are_refused(): void {
		$codes = array( '!', base64_encode( '"text"' ), base64_encode( '5' ) );
		foreach ( range( 0, strlen( self::code() ) - 4 ) as $length ) {
			$codes[] = substr( self::code(), 0, $length );
		}
		foreach ( array( null, 5, 'whsec_', 'whsec_!', array(), array( array( 1 ) ), array( 'ftp://eu.example' ) ) as $value ) {
			array_push( $codes, self::code( array( 'secret' => $value ) ), self::code( array( 'urls' => $value ) ) );
		}
		$this->assertSame( array(), array_filter( $codes, array( Pairing::class, 'parse' ) ) );
	}

	public function test_a_code_is_kept_only_if_a_node_accepts_it(): void {
		Pairing::erase();
		site()->node = fn () => array( 403, '{"error":"<another> site"}' );
		$this->assertStringContainsString( 'Pairing failed: &lt;another&gt; site', $this->submit( array( 'code' => self::code() ) ) );
		$this->assertNull( Pairing::load() );
		site()->node = fn () => OK;
		$page        = $this->submit( array( 'code' => chunk_split( self::code() ) ) );
		$this->assertStringContainsString( 'paired as the channel &quot;woo&quot;', $page );
	}

	/**
	 * @testWith ["http://eu.example", false]
	 *           ["http://203.0.113.5", false]
	 *           ["http://10.0.0.5.example", false]
	 *           ["http://10.0.0.5:8080", true]
	 *           ["http://127.0.0.1", true]
	 *           ["http://[::1]:8080", true]
	 *           ["http://stockraft:8080", true]
	 */
	public function test_plain_http_works_with_a_warning_unless_it_is_private( string $url, bool $is_private ): void {
		site()->node = fn () => array( 200, json_encode( array( 'result' => 'noted', 'urls' => array( $url ) ) ) );
		Client::paired()->status( true, true );
		$this->assertArrayHasKey( $url, Client::paired()->latencies() );
		Pairing::erase();
		$page = $this->submit( array( 'code' => self::code( array( 'urls' => array( $url ) ) ) ) );
		$this->assertNotNull( Pairing::load() );
		$this->assertSame( ! $is_private, str_contains( $page, "unencrypted to $url" ) );
	}

	public function test_the_status_has_the_version_of_the_header_and_the_readme(): void {
		do_action( 'shutdown' );
		$version = preg_quote( $this->sent( 'json' )[0]['plugin_version'] );
		$this->assertMatchesRegularExpression( "/^ \* Version: +$version$/m", file_get_contents( PLUGIN . '/stockraft.php' ) );
		$this->assertMatchesRegularExpression( "/^Stable tag: $version$/m", file_get_contents( PLUGIN . '/readme.txt' ) );
	}

	public function test_the_form_needs_its_nonce(): void {
		$this->expectExceptionMessage( 'wrong nonce' );
		$this->submit( array( 'unpair' => '1', '_wpnonce' => 'old' ) );
	}

	public function test_the_time_limit_is_bounded(): void {
		foreach ( array( 'soon' => 100, 750 => 750, 999999 => 10000 ) as $typed => $stored ) {
			$this->submit( array( 'timeout_ms' => (string) $typed ) );
			$this->assertSame( $stored, Client::timeout_ms() );
		}
	}

	/**
	 * @testWith ["http://www.shop.example", ["hold", "status"]]
	 *           ["https://staging.shop.example", []]
	 *           ["https://shop.example/staging", []]
	 */
	public function test_a_staging_copy_sends_nothing( string $home, array $sent ): void {
		site()->options = array_map( fn ( $value ) => str_replace( 'https://shop.example', $home, $value ), site()->options );
		$this->boot();
		$this->assertNull( $this->check_out() );
		do_action( 'deactivate' );
		do_action( 'shutdown' );
		$this->assertSame( $sent, $this->sent() );
	}

	public function test_unpairing_is_reported_and_nothing_follows(): void {
		$this->submit( array( 'unpair' => '1', 'timeout_ms' => '500' ) );
		do_action( 'shutdown' );
		$this->assertSame( array( false ), array_column( $this->sent( 'json' ), 'active' ) );
		$this->assertNull( Pairing::load() );
	}

	public function test_an_unpaired_plugin_is_compatible_with_hpos(): void {
		Pairing::erase();
		$this->boot();
		$this->assertSame( 1, did_action( 'compatible_custom_order_tables' ) );
	}

	public function test_uninstalling_removes_every_name_in_the_source(): void {
		$source = implode( array_map( 'file_get_contents', glob( PLUGIN . '/includes/*.php' ) ) );
		preg_match_all( "/(update_option|set_transient|unless_paused)\( '(\w+)'/", $source, $writes, PREG_SET_ORDER );
		$this->assertNotEmpty( $writes );
		foreach ( $writes as [ , $function, $name ] ) {
			'update_option' === $function ? update_option( $name, 1 ) : set_transient( $name, 1, 60 );
		}
		$GLOBALS['wpdb']->log = array();
		define( 'WP_UNINSTALL_PLUGIN', true );
		require PLUGIN . '/uninstall.php';
		$this->assertNull( $GLOBALS['wpdb']->log );
		$this->assertSame( array( 'home' ), array_keys( site()->options + site()->transients ) );
	}

	/** With `strict_types`, PHP then checks each call that a test makes. */
	public function test_every_declaration_has_a_type(): void {
		foreach ( preg_grep( '/^Stockraft\\\\/', get_declared_classes() ) as $name ) {
			$class = new ReflectionClass( $name );
			$typed = $class->getProperties();
			foreach ( $class->getMethods() as $method ) {
				$this->assertTrue( $method->isConstructor() || $method->hasReturnType(), "$name::$method->name" );
				array_push( $typed, ...$method->getParameters() );
			}
			$this->assertSame( array(), array_column( array_filter( $typed, fn ( $declared ) => ! $declared->hasType() ), 'name' ), $name );
		}
	}
}
