<?php
/**
 * The node's updates of quantities.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

use WC_Product;
use WC_REST_Exception;
use WP_REST_Request;
use WP_REST_Response;

defined( 'ABSPATH' ) || exit;

/**
 * Applies each row of the node's batches atomically, and at most once.
 *
 * WooCommerce loads a product, computes its quantity and saves it, which overwrites a sale made in between.
 */
final class Pushes {

	/** Adds the hooks. The product is replaced before other plugins change it. */
	public function register(): void {
		add_filter( 'rest_post_dispatch', array( $this, 'announce' ) );
		foreach ( array( 'product', 'product_variation' ) as $type ) {
			add_filter( "woocommerce_rest_pre_insert_{$type}_object", array( $this, 'apply' ), PHP_INT_MIN, 2 );
		}
	}

	/** Tells the node that its rows may have a key and a condition. */
	public function announce( mixed $response ): mixed {
		if ( $response instanceof WP_REST_Response && Origin::STOCKRAFT === Origin::current() ) {
			$response->header( 'X-Stockraft-Atomic', '1' );
		}
		return $response;
	}

	/**
	 * Applies a row, and returns a product whose save writes no quantity. WooCommerce has checked the permission.
	 *
	 * @throws WC_REST_Exception If the row was not applied. Other plugins expect a product from this filter, and no error.
	 */
	public function apply( mixed $product, WP_REST_Request $row ): mixed {
		$key    = $row->get_param( 'stockraft_key' );
		$stored = is_string( $key ) && $product instanceof WC_Product ? wc_get_product( $product->get_id() ) : null;
		if ( ! $stored || true !== $stored->managing_stock() || null === $stored->get_stock_quantity( 'edit' ) ) {
			return $product;
		}
		$token  = md5( "$key/{$stored->get_id()}" );
		$number = Write_Log::begin( $token, $stored->get_id(), Origin::STOCKRAFT );
		if ( $number ) {
			$change = Stock::swap( $stored->get_id(), static fn ( float $old ): ?float => self::result( $row, $old, $stored ) );
			if ( ! $change ) {
				throw new WC_REST_Exception( 'stockraft_stale', esc_html__( 'The quantity has changed since it was read.', 'stockraft' ), 409 );
			}
			Write_Log::finish( $number, ...$change );
		} elseif ( ! Write_Log::is_finished( $token ) ) {
			throw new WC_REST_Exception( 'stockraft_unconfirmed', esc_html__( 'The update could not be confirmed.', 'stockraft' ), 500 );
		}
		// Adding nothing reloads the quantity, refreshes WooCommerce's lookup table and fires its stock hooks.
		wc_update_product_stock( $stored, 0, 'increase', true );
		return $stored;
	}

	/** Returns the quantity after a row, or null if it would overwrite a change or create a debt. */
	private static function result( WP_REST_Request $row, float $old, WC_Product $stored ): ?float {
		if ( null !== $row->get_param( 'inventory_delta' ) ) {
			$sum = $old + (int) $row->get_param( 'inventory_delta' );
			return $old > 0 && $sum >= 0 ? $sum : null;
		}
		$quantity = (int) $row->get_param( 'stock_quantity' );
		// Another plugin may filter the quantity that the node reads. The stored one would then never match.
		$shown = floor( max( 0, $old + ( $stored->get_stock_quantity() - $stored->get_stock_quantity( 'edit' ) ) ) );
		$from  = (float) $row->get_param( 'stockraft_from' );
		// A sale must not delay a push of 0.
		return $shown === $from || ( 0 === $quantity && $shown < $from ) ? $quantity : null;
	}
}
