<?php
/** An outage of the nodes must neither stop a shop's sales nor go unreported. */

final class OutageTest extends PluginCase {

	/**
	 * @testWith [null]
	 *           [[200, "<html>"]]
	 *           [[200, "\"refused\""]]
	 *           [[401, "{\"error\":\"wrong signature\"}"]]
	 *           [[500, "{\"result\":\"refused\",\"error\":[]}"]]
	 */
	public function test_sales_proceed_then_stop_waiting_and_are_reported( ?array $response ): void {
		site()->node = fn () => $response;
		$this->assertNull( $this->check_out() );
		$this->assertSame( array( EU, US ), $this->sent( 'url' ) );
		$this->next_request();
		$this->assertNull( $this->check_out() );
		$this->assertSame( array(), $this->sent() );

		site()->node   = fn () => OK;
		site()->clock += 30;
		$this->check_out();
		do_action( 'shutdown' );
		$this->assertContains( 'hold', $this->sent() );
		$this->assertSame( 2, $this->sent( 'json', 'status' )[0]['unchecked'] );
	}

	/**
	 * @testWith [true]
	 *           [false]
	 */
	public function test_admin_pages_show_a_lasting_outage_until_it_ends( bool $is_fpm ): void {
		$shown = array();
		foreach ( array( null, OK, null, array( 401, '' ), null, OK, OK ) as $minute => $response ) {
			site()->clock = 60 * $minute;
			site()->node  = fn () => $response;
			$this->next_request( $is_fpm );
			( new Stockraft\Settings() )->register( 'stockraft' );
			ob_start();
			do_action( 'admin_notices' );
			$shown[] = str_contains( ob_get_clean(), 'lost its connection' );
			do_action( 'shutdown' );
		}
		$this->assertSame( array( 5 ), array_keys( array_filter( $shown ) ) );
	}

	public function test_the_next_region_gets_the_same_body_and_then_comes_first(): void {
		site()->node = fn ( $request ) => US === $request['url'] ? OK : null;
		$this->check_out();
		$this->check_out();
		$this->assertSame( array( EU, US, US ), $this->sent( 'url' ) );
		$this->assertSame( $this->sent( 'body' )[0], $this->sent( 'body' )[1] );
		$this->assertLessThanOrEqual( 300, $this->sent( 'timeout' )[0], 'a silent node must leave time for the next' );
		$this->assertFalse( get_option( 'stockraft_unchecked' ) );
	}

	public function test_a_checkout_waits_for_an_election(): void {
		site()->node = fn () => count( site()->requests ) < 4 ? array( 503, '' ) : array( 200, '{"result":"refused"}' );
		$this->assertStringContainsString( 'MUG', $this->check_out() );
	}

	public function test_retries_end_with_the_time_limit(): void {
		update_option( 'stockraft_timeout_ms', 400 );
		site()->node = fn () => count( site()->requests ) < 20 ? array( 503, '' ) : OK;
		$this->assertNull( $this->check_out() );
		$this->assertSame( '1', get_option( 'stockraft_unchecked' ) );
	}

	public function test_one_odd_cart_does_not_pause_the_protection(): void {
		site()->node = fn () => array( 400, '' );
		$this->assertNull( $this->check_out() );
		$this->check_out();
		$this->assertSame( array( EU, EU ), $this->sent( 'url' ) );
	}

	public function test_regions_are_learned_and_forgotten(): void {
		$client = Stockraft\Client::paired();
		foreach ( array( 'https://asia.example/checkout/woo', 'https://africa.example/checkout/woo' ) as $url ) {
			site()->node = fn () => array( 200, json_encode( array( 'result' => 'noted', 'urls' => array( $url, 'nonsense', 5 ) ) ) );
			$client->status( true, true );
			$this->assertEqualsCanonicalizing( array( EU, US, $url ), array_keys( $client->latencies() ) );
		}
	}

	public function test_the_fastest_region_comes_first(): void {
		update_option( 'stockraft_latencies', array( EU => 90, US => 4 ) );
		$this->check_out();
		$this->assertSame( array( US ), $this->sent( 'url' ) );
	}
}
