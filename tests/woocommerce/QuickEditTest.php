<?php
/** A price change in Quick Edit must not restore the units that were sold since the list was loaded. */

final class QuickEditTest extends PluginCase {

	/**
	 * @testWith ["", 1]
	 *           ["1", 10]
	 */
	public function test_bulk_edit_writes_only_a_quantity_that_is_to_change( string $change, int $stock ): void {
		$this->boot();
		$_REQUEST = array( 'woocommerce_bulk_edit' => '1', 'change_stock' => $change );
		add_action( 'woocommerce_product_bulk_and_quick_edit', fn ( $id ) => wc_update_product_stock( wc_get_product( $id ), 10 ) );
		do_action( 'woocommerce_product_bulk_and_quick_edit', 18 );
		$this->assertSame( $stock, wc_get_product( 18 )->stock );
	}

	/**
	 * @testWith [{"_stock": "10", "stockraft_shown": "10"}, "7"]
	 *           [{"_stock": "", "stockraft_shown": ""}, "7"]
	 *           [{"_stock": "12", "stockraft_shown": "10"}, "12"]
	 *           [{"_stock": "0", "stockraft_shown": ""}, "0"]
	 *           [{"_stock": "10"}, "10"]
	 */
	public function test_only_a_typed_quantity_replaces_the_stock( array $form, string $saved ): void {
		$this->boot();
		wc_get_product( 18 )->stock = 7;
		$_REQUEST                   = $form;
		do_action( 'woocommerce_product_bulk_and_quick_edit', 404 );
		do_action( 'woocommerce_product_bulk_and_quick_edit', ( new WC_Product( 19 ) )->id );
		do_action( 'woocommerce_product_bulk_and_quick_edit', 18 );
		$this->assertSame( $saved, $_REQUEST['_stock'] );
	}
}
