<?php
/** A wrong old value or origin would change the stock of every shop. */

use Stockraft\{Client, Write_Log};

final class WritesTest extends PluginCase {

	private WC_Product $mug;

	protected function setUp(): void {
		parent::setUp();
		site()->node      = fn () => array( 200, '{"result":"noted","accepted":true,"reads_writes":true}' );
		$this->mug        = wc_get_product( 18 );
		$this->mug->stock = 10;
		$this->send_status();
	}

	private function send_status(): void {
		Client::paired()->status( true, true );
		$this->boot();
	}

	private function logged(): array {
		return array_map( fn ( $write ) => "$write[origin] $write[old]>$write[new]", Write_Log::page( 0, 0 )['writes'] );
	}

	private function reported(): array {
		do_action( 'shutdown' );
		return array_merge( ...array_column( $this->sent( 'json', 'stock.written' ), 'writes' ) );
	}

	/** Returns the status of the row. */
	private function push( array $row ): int {
		$request = new WP_REST_Request( 'PUT', '', $row + array( 'stockraft_key' => 'k', 'stockraft_from' => 10 ) );
		try {
			$saved = apply_filters( 'woocommerce_rest_pre_insert_product_object', clone $this->mug, $request );
		} catch ( WC_REST_Exception $error ) {
			return $error->getCode();
		}
		$this->assertSame( $this->mug, $saved );
		return 200;
	}

	public function test_a_moved_shop_logs_its_writes_and_reports_none(): void {
		site()->options['home'] = 'https://new.example';
		$this->boot();
		wc_update_product_stock( $this->mug, 6, 'increase' );
		$this->assertSame( array( 'person 10>16' ), $this->logged() );
		$this->assertSame( array(), $this->reported() );
	}

	public function test_the_log_stays_bounded_without_a_node(): void {
		wc_update_product_stock( $this->mug, 1, 'increase' );
		$GLOBALS['wpdb']->insert_id = 100999;
		wc_update_product_stock( $this->mug, 1, 'increase' );
		$this->assertSame( array( 'unknown 11>12' ), $this->logged() );
	}

	public function test_an_overflow_withholds_origins_until_a_poll_begins_after_it(): void {
		$polled = fn ( int $since_ms ) => array_column( Write_Log::poll( $since_ms, 0 )['writes'], 'origin' );
		wc_update_product_stock( $this->mug, 7 );
		end( $GLOBALS['wpdb']->log )->at_ms = 500;
		$GLOBALS['wpdb']->insert_id         = 100999;
		wc_update_product_stock( $this->mug, 15 );
		wc_reduce_stock_levels();
		$this->assertSame( array( 'unknown', 'order' ), $polled( 500 ) );
		$this->assertSame( array( 'unknown', 'order' ), array_column( $this->reported(), 'origin' ) );
		$this->assertSame( array( 'person', 'order' ), $polled( 501 ) );
	}

	public function test_the_old_value_is_exact_beside_a_sale(): void {
		$GLOBALS['wpdb']->racing_sale = 3;
		$this->assertTrue( apply_filters( 'update_post_metadata', null, 18, '_stock', 20, '' ) );
		$this->assertFalse( apply_filters( 'update_post_metadata', null, 18, '_stock', 20, '' ) );
		$GLOBALS['wpdb']->racing_sale = 1;
		wc_update_product_stock( $this->mug, 6, 'increase' );
		$this->assertSame( array( 'person 7>20', 'person 19>25' ), $this->logged() );
		$this->assertSame( 25, $this->mug->stock );
		$this->assertCount( 2, $this->reported() );
	}

	public function test_a_sale_waits_for_a_poll_and_its_second_deduction_is_no_persons(): void {
		wc_reduce_stock_levels();
		$this->assertSame( array(), $this->reported() );
		add_action( 'woocommerce_payment_complete', fn () => wc_update_product_stock( $this->mug, 8 ) );
		do_action( 'woocommerce_payment_complete' );
		$this->assertSame( array( 'order 10>9', 'app 9>8' ), $this->logged() );
		$this->assertCount( 1, $this->reported() );
	}

	public function test_programs_are_no_persons(): void {
		site()->session = '';
		wc_update_product_stock( $this->mug, 4 );
		site()->agent = 'stockraft/0.5.0';
		wc_update_product_stock( $this->mug, 5 );
		$this->assertSame( array( 'app 10>4', 'stockraft 4>5' ), $this->logged() );
	}

	public function test_an_import_is_reported_in_pages(): void {
		do_action( 'woocommerce_product_import_before_process_item' );
		foreach ( range( 1, 501 ) as $row ) {
			wc_update_product_stock( $this->mug, $row );
		}
		$this->assertSame( array_fill( 1, 501, 'import' ), array_column( $this->reported(), 'origin', 'number' ) );
		$this->assertSame( array( 500, null ), array_column( $this->sent( 'json', 'stock.written' ), 'next' ) );
	}

	public function test_a_lost_table_stops_no_write_and_its_numbers_get_new_tokens(): void {
		wc_update_product_stock( $this->mug, 4 );
		[ $first ]       = $this->reported();
		$GLOBALS['wpdb'] = new Database();
		wc_update_product_stock( $this->mug, 10 );
		$this->send_status();
		wc_update_product_stock( $this->mug, 4 );
		[ $second ] = $this->reported();
		$this->assertSame( array( $first['number'], 10 ), array( $second['number'], $second['old'] ) );
		$this->assertNotSame( $first['token'], $second['token'] );
	}

	public function test_the_log_is_bounded_by_rows_and_age(): void {
		wc_update_product_stock( $this->mug, 1 );
		$GLOBALS['wpdb']->insert_id = 100000;
		wc_update_product_stock( $this->mug, 2 );
		end( $GLOBALS['wpdb']->log )->at_ms = 0;
		wc_update_product_stock( $this->mug, 3 );
		$this->send_status();
		$this->assertSame( array( 'unknown 2>3' ), $this->logged() );
	}

	public function test_an_older_node_gets_no_writes(): void {
		site()->node = fn () => OK;
		$this->send_status();
		wc_update_product_stock( $this->mug, 4 );
		$this->assertSame( array( 4, array(), array() ), array( $this->mug->stock, $this->logged(), $this->reported() ) );
	}

	/**
	 * @testWith [{"inventory_delta": -2}, 3, [200, 200, 5]]
	 *           [{"inventory_delta": -8}, 3, [409, 500, 7]]
	 *           [{"stock_quantity": 12}, 0, [200, 200, 12]]
	 *           [{"stock_quantity": 12}, 3, [409, 500, 7]]
	 *           [{"stock_quantity": 0}, 3, [200, 200, 0]]
	 */
	public function test_a_push_keeps_a_sale_and_applies_once( array $row, int $sold, array $expected ): void {
		$GLOBALS['wpdb']->racing_sale = $sold;
		$this->assertSame( $expected, array( $this->push( $row ), $this->push( $row ), $this->mug->stock ) );
	}
}
