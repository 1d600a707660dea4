<?php
/** A report must have each field that the node reads, and nothing about the buyer. */

final class PayloadTest extends PluginCase {

	private const PARSER = __DIR__ . '/../../src/connectors/woocommerce/parser';

	private static function metadata( array $values ): array {
		return array_map( fn ( $key, $value ) => compact( 'key', 'value' ), array_keys( $values ), $values );
	}

	/** Returns the first group of each match. */
	private function find( string $pattern, string $text ): array {
		$this->assertGreaterThan( 0, preg_match_all( $pattern, $text, $matches ), $pattern );
		return $matches[1];
	}

	/** Returns the report of an order with these fields. */
	private function report( array $fields ): ?array {
		$this->next_request();
		add_filter( 'woocommerce_rest_prepare_shop_order_object', fn () => new WP_REST_Response( $fields ) );
		( new WC_Order( 7, 'pending' ) )->update_status( 'processing' );
		do_action( 'shutdown' );
		return $this->sent( 'json', 'order.updated' )[0] ?? null;
	}

	public function test_every_field_of_the_parser_is_sent(): void {
		$source = file_get_contents( self::PARSER . '/order.rs' ) . file_get_contents( self::PARSER . '/bundle.rs' );
		$source = preg_replace( '/#.*rename = "(\w+)".*\s+\w+:/', '$1:', $source );
		$fields = fn ( $type ) => array_fill_keys( $this->find( '/^    (\w+):/m', $this->find( "/^struct $type \{(.*?)^\}/ms", $source )[0] ), 1 );
		$words  = $this->find( '/"(\w+)"/', $this->find( '/const SOURCES.*?= \[(.*?)\]/s', $source )[0] );
		$keys   = array_fill_keys( preg_replace( '/.+/', '_$0_Order', $words ), '#1001' ) + array( 'note' => 'See 302-4455667-8899001', 'ref' => '12-34567-89012' );
		$line   = array( 'meta_data' => self::metadata( array_fill_keys( $this->find( '/"(_\w+)"/', $source ), '0' ) ) ) + $fields( 'Line' );
		$order  = array( 'created_via' => 'admin', 'meta_data' => self::metadata( $keys ), 'line_items' => array( $line ) ) + $fields( 'Order' );
		$this->assertEquals( $order, $this->report( $order ) );
	}

	public function test_the_details_of_a_buyer_stay_in_the_shop(): void {
		$private = self::metadata(
			array(
				'_billing_vat'                     => 'DE123',
				'_wc_order_attribution_utm_source' => 'ad1',
				'_amazon_order_email'              => 'ada1@shop.example',
				'_ebay_order_address'              => '1 High Street',
				'_etsy_order'                      => array( 'zip' => '12345' ),
			)
		);
		$report  = $this->report( array( 'meta_data' => $private, 'line_items' => array( array( 'id' => 1, 'total' => '9.00', 'meta_data' => $private ) ) ) );
		$this->assertSame( '{"meta_data":[],"line_items":[{"id":1,"meta_data":[]}]}', json_encode( $report ) );
	}

	public function test_orders_are_left_to_polls_until_the_node_names_its_keys(): void {
		delete_option( 'stockraft_original_keys' );
		site()->node = fn () => array( 200, '{"result":"noted","accepted":true,"original_keys":["_imported"]}' );
		$order       = array( 'meta_data' => self::metadata( array( '_imported' => 1001 ) ) );
		$this->assertNull( $this->report( $order ) );
		$this->assertFalse( $this->sent( 'json', 'status' )[0]['events'] );
		$this->assertSame( $order, $this->report( $order ) );
	}
}
