<?php
/** A refused buyer must not pay or leave an order behind, and every other buyer must be able to pay. */

final class CheckoutTest extends PluginCase {

	private function refuse( int $available = 0 ): void {
		site()->node = fn () => array( 200, '{"result":"refused","lacking":[{"listing":"18","available":' . $available . '}]}' );
	}

	/**
	 * @testWith ["block", "checkout-draft"]
	 *           ["block", "failed"]
	 *           ["classic", "checkout-draft"]
	 *           ["classic", "failed"]
	 *           ["pay page", "pending"]
	 *           ["pay API", "pending"]
	 */
	public function test_a_refusal_stops_the_payment_and_restores_the_order( string $flow, string $status ): void {
		$this->refuse();
		$order = new WC_Order( 7, $status );
		$this->assertStringStartsWith( 'Sorry, &quot;&lt;MUG&gt;&quot; is not in stock.', $this->check_out( $flow, $order ) );
		$this->assertSame( array( $status, false ), array( $order->status, $order->reserves_stock ) );
	}

	public function test_a_refused_buyer_learns_the_rest_and_keeps_the_coupon(): void {
		$this->refuse( 2 );
		$this->assertStringContainsString( '(2 available)', $this->check_out() );
		$this->assertFalse( wc_get_order( 7 )->uses_coupons );
		do_action( 'shutdown' );
		$this->assertSame( array( 'hold', 'status' ), $this->sent() );
	}

	/**
	 * @testWith ["block"]
	 *           ["classic"]
	 *           ["pay page"]
	 *           ["pay API"]
	 */
	public function test_a_granted_retry_is_pending( string $flow ): void {
		$this->assertNull( $this->check_out( $flow, new WC_Order( 7, 'failed' ) ) );
		$this->assertSame( array( 'hold' ), $this->sent() );
		$this->assertSame( 'pending', wc_get_order( 7 )->status );
	}

	public function test_a_hold_has_whole_units_of_managed_listings(): void {
		new WC_Product( 19, '', 'parent', true );
		new WC_Product( 20, 'EBOOK', false );
		$lines = array( array( 18, 1.5 ), array( 19, 1 ), array( 18, 1 ), array( 20, 1 ), array( 404, 1 ) );
		$this->check_out( 'block', new WC_Order( 7, 'pending', $lines ) );
		$this->assertStringMatchesFormat(
			'{"type":"hold","at_ms":%d,"order":"7","hold_s":3600,"lines":[' .
			'{"listing":"18","quantity":3,"backorder":false,"sku":"MUG"},{"listing":"19","quantity":1,"backorder":true}]}',
			$this->sent( 'body' )[0]
		);
	}

	/**
	 * @testWith ["", null]
	 *           ["99999999", 2592000]
	 */
	public function test_the_hold_time_stays_within_the_protocol( string $minutes, ?int $seconds ): void {
		update_option( 'woocommerce_hold_stock_minutes', $minutes );
		$this->check_out();
		$this->assertSame( $seconds, $this->sent( 'json' )[0]['hold_s'] ?? null );
	}

	public function test_a_paid_order_and_one_without_stock_are_not_checked(): void {
		$this->check_out( 'classic', new WC_Order( 7, 'processing' ) );
		$this->check_out( 'classic', new WC_Order( 8, 'pending', array() ) );
		$this->assertSame( array(), $this->sent() );
	}

	public function failures(): array {
		$rest_error = array( new WP_REST_Response( array(), 400 ), null, new WP_REST_Request( 'POST', '/wc/store/v1/checkout' ) );
		return array(
			'failed'              => array( fn ( $order ) => $order->update_status( 'failed' ) ),
			'cancelled'           => array( fn ( $order ) => $order->update_status( 'cancelled' ) ),
			'error notice'        => array( fn () => wc_add_notice( 'Declined', 'error' ) ),
			'Store API error'     => array( fn () => apply_filters( 'rest_request_after_callbacks', ...$rest_error ) ),
			'refused by the shop' => array( fn ( $order ) => do_action( 'woocommerce_checkout_order_exception', $order ) ),
		);
	}

	/** @dataProvider failures */
	public function test_a_failure_releases_the_hold_unless_the_order_is_paid( Closure $fail ): void {
		foreach ( array( false, true ) as $is_paid ) {
			$this->next_request();
			$this->check_out();
			$fail( wc_get_order( 7 ) );
			if ( $is_paid ) {
				wc_get_order( 7 )->update_status( 'processing' );
			}
			do_action( 'shutdown' );
			$this->assertSame( $is_paid ? array() : array( '7' ), array_column( $this->sent( 'json', 'release' ), 'order' ) );
		}
	}

	public function test_a_redirect_to_the_gateway_keeps_the_hold(): void {
		$this->check_out();
		apply_filters( 'rest_request_after_callbacks', new WP_REST_Response( array() ), null, new WP_REST_Request( 'POST', '/wc/store/v1/checkout' ) );
		do_action( 'shutdown' );
		$this->assertNotContains( 'release', $this->sent() );
	}
}
