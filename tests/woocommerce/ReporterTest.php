<?php
/** Reports must not delay a page, and the node must poll often whenever they are incomplete. */

final class ReporterTest extends PluginCase {

	private function claims_events(): bool {
		do_action( 'shutdown' );
		return $this->sent( 'json', 'status' )[0]['events'];
	}

	public function test_a_sale_is_one_event_after_the_page_without_the_buyer(): void {
		$this->check_out();
		do_action( 'woocommerce_update_product', 18 );
		wc_get_order( 7 )->update_status( 'processing' );
		$this->assertTrue( $this->claims_events() );
		$this->assertSame( array( 'hold' => false, 'order.updated' => true, 'status' => true ), array_combine( $this->sent(), $this->sent( 'page_sent' ) ) );
		$this->assertSame( array( '{"id":7,"status":"processing"}' ), $this->sent( 'body', 'order.updated' ) );
		$this->assertSame( array( EU . '/events' ), $this->sent( 'url', 'order.updated' ) );
	}

	public function test_edits_and_deletions_are_reported_orders_first(): void {
		do_action( 'woocommerce_update_product', '18' );
		do_action( 'woocommerce_update_product', new stdClass() );
		$product         = new WC_Product( 19 );
		$product->status = 'trash';
		do_action( 'trashed_post', 19 );
		do_action( 'trashed_post', 404 );
		do_action( 'woocommerce_trash_order', ( new WC_Order( 7, 'trash', array() ) )->id );
		do_action( 'shutdown' );
		$this->assertSame( array( 'order.deleted', 'product.updated', 'product.deleted', 'status' ), $this->sent() );
	}

	public function test_a_push_is_not_echoed(): void {
		site()->agent = 'stockraft/0.4.0';
		$this->next_request();
		do_action( 'woocommerce_update_product', 18 );
		do_action( 'shutdown' );
		$this->assertSame( array( 'status' ), $this->sent() );
	}

	public function test_an_idle_shop_sends_one_status_a_minute(): void {
		foreach ( array( 0 => 1, 30 => 0, 60 => 1 ) as $second => $count ) {
			site()->clock = $second;
			$this->next_request();
			do_action( 'shutdown' );
			$this->assertCount( $count, $this->sent() );
		}
	}

	public function test_a_lost_event_brings_quick_polls_back_for_a_while(): void {
		$this->assertTrue( $this->claims_events() );
		site()->node = fn () => null;
		do_action( 'woocommerce_update_product', 18 );
		do_action( 'shutdown' );
		site()->node = fn () => OK;
		foreach ( array( 30 => false, 600 => true ) as $second => $is_claimed ) {
			site()->clock = $second;
			$this->next_request();
			$this->assertSame( $is_claimed, $this->claims_events() );
		}
	}

	public function test_a_large_import_is_left_to_polls(): void {
		foreach ( range( 1000, 1500 ) as $id ) {
			do_action( 'woocommerce_new_product', ( new WC_Product( $id ) )->id );
		}
		$this->assertFalse( $this->claims_events() );
		$this->assertLessThanOrEqual( 100, count( $this->sent( 'url', 'product.updated' ) ) );
	}

	public function test_an_error_of_another_plugin_is_a_lost_event(): void {
		add_filter( 'woocommerce_rest_prepare_shop_order_object', fn () => throw new TypeError( 'broken' ) );
		$this->check_out();
		$this->assertFalse( $this->claims_events() );
		$this->assertSame( array( 'Could not report order 7: broken' ), site()->notices['log'] );
	}

	public function test_a_server_that_cannot_send_the_page_first_relies_on_polls(): void {
		$this->next_request( is_fpm: false );
		$this->check_out();
		do_action( 'shutdown' );
		$this->assertSame( array( 'hold' ), $this->sent() );
		apply_filters( 'woocommerce_rest_check_permissions', true );
		$this->assertFalse( $this->claims_events() );
	}
}
