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

	/** The functions of WooCommerce and of gateways that change stock for an order. Not all of them fire a hook first. */
	private const ORDER_FUNCTIONS = array( 'wc_reduce_stock_levels', 'wc_increase_stock_levels', 'wc_restock_refunded_items', 'wc_maybe_adjust_line_item_product_stock', 'process_payment' );

	/** The hooks in which other plugins change stock for an order. */
	private const ORDER_HOOKS = '/^woocommerce_(\w+_)?(order|payment|checkout|refund|thankyou)(_|$)/';

	/** Returns the origin of a write that is made now. */
	public static function current(): string {
		return match ( true ) {
			str_starts_with( wc_get_user_agent(), 'stockraft/' ) => self::STOCKRAFT,
			self::is_order() => self::ORDER,
			(bool) did_action( 'woocommerce_product_import_before_process_item' ) => self::IMPORT,
			self::is_person() => self::PERSON,
			default => self::APP,
		};
	}

	/** Returns true if the running code handles an order. */
	private static function is_order(): bool {
		// phpcs:ignore WordPress.PHP.DevelopmentFunctions.error_log_debug_backtrace -- No hook names the cause of a write.
		$callers = array_column( debug_backtrace( DEBUG_BACKTRACE_IGNORE_ARGS ), 'function' );
		return array_intersect( self::ORDER_FUNCTIONS, $callers ) || preg_grep( self::ORDER_HOOKS, $GLOBALS['wp_current_filter'] ?? array() );
	}

	/** Returns true for a manager's browser. An API key has no session, but a background job may inherit one. */
	private static function is_person(): bool {
		return current_user_can( 'edit_products' ) && wp_get_session_token() && ! wp_doing_cron() && ! did_action( 'action_scheduler_before_execute' );
	}
}
