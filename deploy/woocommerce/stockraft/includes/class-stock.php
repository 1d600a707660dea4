<?php
/**
 * Stock writes with an exact old value.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

defined( 'ABSPATH' ) || exit;

// phpcs:disable WordPress.DB.DirectDatabaseQuery -- A cached quantity may lack a sale.

/**
 * Makes each stock write as a compare-and-swap, and logs it. No sale can come between the old value and the new one.
 *
 * A write that cannot be made this way is left to WordPress, unlogged. The node then finds it by a reading.
 */
final class Stock {

	/** An attempt fails only if another write succeeds. */
	private const ATTEMPTS_MAX = 20;

	/** The statement of wc_update_product_stock(), unless another plugin has changed it. */
	private const STATEMENT = '/^UPDATE \w*postmeta SET meta_value = (meta_value )?([+-]?[\d.]+) WHERE post_id = (\d+) AND meta_key=\'_stock\'$/D';

	/** Adds the hooks. They run last, so that other plugins can still change or prevent a write. */
	public function register(): void {
		add_filter( 'woocommerce_update_product_stock_query', array( $this, 'replace_statement' ), PHP_INT_MAX );
		add_filter( 'update_post_metadata', array( $this, 'replace_update' ), PHP_INT_MAX, 5 );
	}

	/** Makes the write of a statement, and returns an empty one, which WordPress skips. */
	public function replace_statement( mixed $sql ): mixed {
		if ( ! is_string( $sql ) || ! preg_match( self::STATEMENT, $sql, $parts ) ) {
			return $sql;
		}
		return self::write( (int) $parts[3], static fn ( float $old ): float => ( $parts[1] ? $old : 0 ) + (float) $parts[2] ) ? '' : $sql;
	}

	/** Makes the write of a saved product, with the hooks and the result of update_post_meta(). */
	public function replace_update( mixed $result, mixed $id, mixed $key, mixed $value, mixed $condition = '' ): mixed {
		if ( null !== $result || '_stock' !== $key || ! is_numeric( $value ) || $condition ) {
			return $result;
		}
		$row = in_array( get_post_type( $id ), array( 'product', 'product_variation' ), true ) ? self::read( (int) $id ) : null;
		if ( ! $row ) {
			return null;
		}
		// phpcs:disable WordPress.NamingConventions.PrefixAllGlobals -- Other plugins rely on these hooks of WordPress.
		do_action( 'update_post_meta', $row->meta_id, $id, $key, $value );
		do_action( 'update_postmeta', $row->meta_id, $id, $key, $value );
		$change = self::write( (int) $id, static fn (): float => (float) $value );
		if ( ! $change || $change[0] === $change[1] ) {
			return $change ? false : null;
		}
		do_action( 'updated_post_meta', $row->meta_id, $id, $key, $value );
		do_action( 'updated_postmeta', $row->meta_id, $id, $key, $value );
		// phpcs:enable WordPress.NamingConventions.PrefixAllGlobals
		return true;
	}

	/**
	 * Changes a quantity atomically.
	 *
	 * @param int      $id      The product that holds the stock.
	 * @param callable $compute Maps the old quantity to the new one, or to null to refuse.
	 * @return float[]|null The old and the new quantity, or null if the change was not made.
	 */
	public static function swap( int $id, callable $compute ): ?array {
		global $wpdb;
		for ( $attempt = 0; $attempt < self::ATTEMPTS_MAX; $attempt++ ) {
			$old = self::read( $id )?->meta_value;
			$new = null === $old ? null : $compute( (float) $old );
			if ( null === $new ) {
				break;
			}
			if ( (float) $old === $new || $wpdb->query( $wpdb->prepare( "UPDATE {$wpdb->postmeta} SET meta_value = %s WHERE post_id = %d AND meta_key = '_stock' AND meta_value = %s", (string) $new, $id, $old ) ) ) {
				wp_cache_delete( $id, 'post_meta' );
				return array( (float) $old, $new );
			}
			if ( $wpdb->last_error ) {
				break;
			}
		}
		return null;
	}

	/** Calls swap(), and logs the change. */
	private static function write( int $id, callable $compute ): ?array {
		$change = self::swap( $id, $compute );
		if ( ! $change || $change[0] === $change[1] ) {
			return $change;
		}
		$origin = Origin::current();
		$number = Write_Log::begin( bin2hex( random_bytes( 16 ) ), $id, $origin );
		if ( $number ) {
			Write_Log::finish( $number, ...$change );
			/** Fires when a write is in the log. */
			do_action( 'stockraft_write_logged', $number, $origin );
		}
		return $change;
	}

	/** Returns the row of a product's quantity, if it has one. A plain read within a transaction could be out of date. */
	private static function read( int $id ): ?object {
		global $wpdb;
		$row = $wpdb->get_row( $wpdb->prepare( "SELECT meta_id, meta_value FROM {$wpdb->postmeta} WHERE post_id = %d AND meta_key = '_stock' LIMIT 1 FOR UPDATE", $id ) );
		return is_numeric( $row?->meta_value ) ? $row : null;
	}
}
