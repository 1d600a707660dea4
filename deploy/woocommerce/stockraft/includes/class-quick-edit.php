<?php
/**
 * The guard against stale quantities in Quick Edit and Bulk Edit.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

defined( 'ABSPATH' ) || exit;

/**
 * Keeps a product's stock if its quantity was left untouched.
 *
 * Quick Edit posts the quantity with which the list was loaded, and so restores the units sold since. WooCommerce guards
 * the product and variation forms itself.
 */
final class Quick_Edit {

	/** Copies the quantity from the hidden data with which WooCommerce fills the form. */
	private const SCRIPT = 'jQuery( function ( $ ) {
		$( "#the-list" ).on( "click", ".editinline", function () {
			var id = $( this ).closest( "tr" ).attr( "id" ).replace( "post-", "" );
			$( "input[name=stockraft_shown]" ).val( $( "#woocommerce_inline_" + id + " .stock" ).text() );
		} );
	} );';

	/** Adds the hooks. WooCommerce saves the form at priority 10. */
	public function register(): void {
		add_action( 'admin_enqueue_scripts', static fn () => wp_add_inline_script( 'woocommerce_quick-edit', self::SCRIPT ), 20 );
		add_action( 'woocommerce_product_quick_edit_end', array( $this, 'render' ) );
		add_action( 'woocommerce_product_bulk_and_quick_edit', array( $this, 'keep_untouched' ), 9 );
		add_filter( 'woocommerce_update_product_stock_query', array( $this, 'skip_unchanged' ), 10, 4 );
	}

	/** Drops the statement with which Bulk Edit writes back a quantity that is not to change. It could overwrite a sale. */
	public function skip_unchanged( mixed $sql, mixed $id = 0, mixed $quantity = 0, mixed $operation = '' ): mixed {
		// phpcs:ignore WordPress.Security.NonceVerification.Recommended -- WooCommerce checks the nonce before it saves.
		$is_unchanged = isset( $_REQUEST['woocommerce_bulk_edit'] ) && empty( $_REQUEST['change_stock'] );
		return $is_unchanged && 'set' === $operation && doing_action( 'woocommerce_product_bulk_and_quick_edit' ) ? '' : $sql;
	}

	/** Prints the field for the quantity that the form showed when it opened. */
	public function render(): void {
		echo '<input type="hidden" name="stockraft_shown">';
	}

	/** Replaces an untouched quantity with the current one, so that none is written. A missing field would erase the stock. */
	public function keep_untouched( mixed $id ): void {
		// phpcs:disable WordPress.Security.NonceVerification.Recommended -- WooCommerce checks the nonce before it saves.
		if ( ! isset( $_REQUEST['_stock'], $_REQUEST['stockraft_shown'] ) || $_REQUEST['_stock'] !== $_REQUEST['stockraft_shown'] ) {
			return;
		}
		$product = wc_get_product( $id );
		if ( $product && $product->managing_stock() ) {
			// Both fields change, because another plugin may save a second product in this request, such as a translation.
			$current                     = (string) $product->get_stock_quantity( 'edit' );
			$_REQUEST['_stock']          = $current;
			$_REQUEST['stockraft_shown'] = $current;
		}
		// phpcs:enable
	}
}
