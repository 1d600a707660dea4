<?php
/**
 * The data that leaves the shop in a report.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

use WC_Data;
use WC_REST_Orders_Controller;
use WC_REST_Products_Controller;
use WP_REST_Request;

defined( 'ABSPATH' ) || exit;

/** Builds the body of WooCommerce's webhook, with only the fields that the node reads. A test compares them with its parser. */
final class Payload {

	private const PRODUCT = 'id,parent_id,type,status,name,sku,global_unique_id,manage_stock,stock_quantity,backorders,variations,images,date_modified_gmt';
	private const ORDER   = 'id,number,status,order_key,created_via,date_created_gmt,date_modified_gmt,date_paid_gmt,date_completed_gmt,meta_data,line_items';
	private const LINE    = 'id,product_id,variation_id,quantity,sku,bundled_items';

	/** The keys of a line's stock counts, and those that mark a bundle. */
	private const LINE_KEYS = '/^_(reduced_stock|restock_refunded_items|bundled_items|composite_children|mnm_config|woosb_ids|wooco_ids|asnp_wepb_items|cartstamp)$/D';

	/** The keys under which plugins store the number of an order that they copied from another channel. */
	private const ORIGINAL_KEYS = '/^(?!.*attribution)(?=.*order).*(amazon|ebay|walmart|shopify|etsy|marketplace|channel|external|remote|source)/i';

	/** An order number of any channel: one word with a digit, and no email address. */
	private const NUMBER = '/^\s*(?=\S*\d)[^\s@]{1,90}\s*$/D';

	/** A short text with an order number of Amazon or eBay. */
	private const MARKETPLACE_NUMBER = '/^(?=.{1,64}$).*(?<!\d)(\d{3}-\d{7}-\d{7}|\d{2}-\d{5}-\d{5})(?!\d)/sD';

	/** Returns the report of a product or a variation. */
	public static function product( WC_Data $product ): array {
		$fields = self::read( new WC_REST_Products_Controller(), $product, self::PRODUCT );
		if ( isset( $fields['images'][0] ) ) {
			$fields['images'] = array( self::pick( $fields['images'][0], 'src' ) );
		}
		return $fields;
	}

	/**
	 * Returns the report of an order.
	 *
	 * @param WC_Data $order         The order.
	 * @param mixed[] $original_keys The channel's setting `orders.original_keys`.
	 */
	public static function order( WC_Data $order, array $original_keys ): array {
		$fields = self::read( new WC_REST_Orders_Controller(), $order, self::ORDER );
		if ( isset( $fields['meta_data'] ) ) {
			$fields['meta_data'] = self::metadata( $fields, static fn ( array $meta ) => self::names_original( $meta, $original_keys ) );
		}
		foreach ( $fields['line_items'] ?? array() as $index => $line ) {
			$metadata = self::metadata( $line, static fn ( array $meta ) => preg_match( self::LINE_KEYS, (string) $meta['key'] ) );

			$fields['line_items'][ $index ] = self::pick( $line, self::LINE ) + array( 'meta_data' => $metadata );
		}
		return $fields;
	}

	/** Returns true if a custom field may hold the order's number on the channel from which it was copied. */
	private static function names_original( array $meta, array $original_keys ): bool {
		$text     = is_scalar( $meta['value'] ) ? (string) $meta['value'] : '';
		$is_named = in_array( $meta['key'], $original_keys, true ) || preg_match( self::ORIGINAL_KEYS, (string) $meta['key'] );
		return ( $is_named && preg_match( self::NUMBER, $text ) ) || preg_match( self::MARKETPLACE_NUMBER, $text );
	}

	/** Returns the keys and values of the needed custom fields of an order or a line. */
	private static function metadata( array $owner, callable $is_needed ): array {
		$needed = array_filter( $owner['meta_data'] ?? array(), static fn ( mixed $meta ) => isset( $meta['key'], $meta['value'] ) && $is_needed( $meta ) );
		return array_map( static fn ( array $meta ) => self::pick( $meta, 'key,value' ), array_values( $needed ) );
	}

	/** Reads fields as plain arrays. The controllers need neither a user nor REST routes. */
	private static function read( object $controller, WC_Data $subject, string $names ): array {
		$request = new WP_REST_Request( 'GET' );
		$request->set_param( '_fields', $names );
		$fields = $controller->prepare_object_for_response( $subject, $request )->get_data();
		return json_decode( (string) wp_json_encode( self::pick( $fields, $names ) ), true, flags: JSON_THROW_ON_ERROR );
	}

	/** Keeps the fields with these comma-separated names. */
	private static function pick( array $fields, string $names ): array {
		return array_intersect_key( $fields, array_flip( explode( ',', $names ) ) );
	}
}
