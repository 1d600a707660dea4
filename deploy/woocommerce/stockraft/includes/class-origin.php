<?php
/**
 * The author of a stock write.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

defined( 'ABSPATH' ) || exit;

/** Tells the author of a write from the running code and the request. */
final class Origin {

	public const PERSON    = 'person';
	public const IMPORT    = 'import';
	public const APP       = 'app';
	public const ORDER     = 'order';
	public const STOCKRAFT = 'stockraft';
	public const UNKNOWN   = 'unknown';

	/** The functions of WooCommerce that change stock for an order. Not all of them fire a hook first. */
	private const ORDER_FUNCTIONS = array( 'wc_reduce_stock_levels', 'wc_increase_stock_levels', 'wc_restock_refunded_items', 'wc_maybe_adjust_line_item_product_stock' );

	/** The hooks in which other plugins change stock for an order. */
	private const ORDER_HOOKS = '/^woocommerce_(\w+_)?(order|payment|checkout|refund|thankyou)(_|$)/';

	/** Returns the origin of a write that is made now. */
	public static function current(): string {
		return match ( true ) {
			str_starts_with( wc_get_user_agent(), 'stockraft/' ) => self::STOCKRAFT,
			in_array( self::caller(), self::ORDER_FUNCTIONS, true ) => self::ORDER,
			// The node compares an app's write with the sales of that moment, and so notices a second deduction.
			(bool) preg_grep( self::ORDER_HOOKS, $GLOBALS['wp_current_filter'] ?? array() ) => self::APP,
			(bool) did_action( 'woocommerce_product_import_before_process_item' ) => self::IMPORT,
			self::is_person() => self::PERSON,
			default => self::APP,
		};
	}

	/** Names the function that has called wc_update_product_stock(), if any. */
	private static function caller(): ?string {
		// phpcs:ignore WordPress.PHP.DevelopmentFunctions.error_log_debug_backtrace -- No hook names the cause of a write.
		$callers = array_column( debug_backtrace( DEBUG_BACKTRACE_IGNORE_ARGS ), 'function' );
		$depth   = array_search( 'wc_update_product_stock', $callers, true );
		return false === $depth ? null : ( $callers[ $depth + 1 ] ?? null );
	}

	/** Returns true for a manager's browser outside the checkout. An API key has no session, but a background job may inherit one. */
	private static function is_person(): bool {
		return current_user_can( 'edit_products' ) && wp_get_session_token() && ! wp_doing_cron() && ! did_action( 'woocommerce_checkout_order_processed' )
			&& ! did_action( 'woocommerce_store_api_checkout_order_processed' ) && ! did_action( 'action_scheduler_before_execute' );
	}
}
