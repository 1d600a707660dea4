<?php
/**
 * The log of stock writes.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

use WP_Error;
use WP_REST_Request;

defined( 'ABSPATH' ) || exit;

// phpcs:disable WordPress.DB.DirectDatabaseQuery -- The table is the plugin's own, and a cache would hide writes.

/** A bounded table of numbered writes. Each also has a unique token, because a restored database uses its numbers again. */
final class Write_Log {

	/** The writes on one page. The node accepts no more. */
	private const PAGE = 500;

	private const ROWS_MAX = 100000;
	private const KEEP_MS  = 3 * 86400 * 1000;

	/** The writes between two prunings. A site that no node answers has no other occasion. */
	private const PRUNED_EVERY = 1000;

	/** Keeps a mistyped quantity within its column. */
	private const UNITS_MAX = 1e15;

	/** Returns true if the cluster reads the log, and the table exists. */
	public static function is_on(): bool {
		return (bool) get_option( 'stockraft_logs_writes' );
	}

	/** Switches the log on or off as the cluster requests, and deletes old writes. */
	public static function maintain( bool $is_wanted ): void {
		global $wpdb;
		if ( ! $is_wanted ) {
			delete_option( 'stockraft_logs_writes' );
		} elseif ( self::is_on() ) {
			self::delete_overflow();
			$wpdb->query( $wpdb->prepare( "DELETE FROM {$wpdb->prefix}stockraft_writes WHERE at_ms < %d", Client::now_ms() - self::KEEP_MS ) );
		} elseif ( self::create() ) {
			update_option( 'stockraft_logs_writes', 1, true );
		}
	}

	/** Deletes the table. */
	public static function drop(): void {
		global $wpdb;
		$wpdb->query( "DROP TABLE IF EXISTS {$wpdb->prefix}stockraft_writes" );
	}

	/** Adds the route that the node polls. WooCommerce's API keys work under `wc/`. */
	public static function register_route(): void {
		register_rest_route(
			'wc/stockraft/v1',
			'/writes',
			array(
				'methods'             => 'GET',
				'permission_callback' => static fn () => wc_rest_check_post_permissions( 'product', 'read' ),
				'callback'            => static fn ( WP_REST_Request $request ) => self::poll( (int) $request->get_param( 'since_ms' ), (int) $request->get_param( 'after' ) ),
			)
		);
	}

	/** Numbers a write that has no quantities yet. Returns null if the token is taken, or the database fails. */
	public static function begin( string $token, int $listing, string $origin ): ?int {
		global $wpdb;
		$added = $wpdb->query( $wpdb->prepare( "INSERT IGNORE INTO {$wpdb->prefix}stockraft_writes (token, listing, origin, at_ms) VALUES (%s, %d, %s, %d)", $token, $listing, $origin, Client::now_ms() ) );
		if ( false === $added ) {
			// The next status creates a missing table again.
			self::maintain( false );
		}
		return $added ? (int) $wpdb->insert_id : null;
	}

	/** Completes a write with its whole units. */
	public static function finish( int $number, float $before, float $after ): void {
		global $wpdb;
		$whole = static fn ( float $units ): int => (int) floor( max( -self::UNITS_MAX, min( $units, self::UNITS_MAX ) ) );
		$wpdb->query( $wpdb->prepare( "UPDATE {$wpdb->prefix}stockraft_writes SET old_units = %d, new_units = %d WHERE number = %d", $whole( $before ), $whole( $after ), $number ) );
		if ( 0 === $number % self::PRUNED_EVERY ) {
			self::maintain( true );
		}
	}

	/** Returns true if the write with this token is complete. */
	public static function is_finished( string $token ): bool {
		global $wpdb;
		return null !== $wpdb->get_var( $wpdb->prepare( "SELECT new_units FROM {$wpdb->prefix}stockraft_writes WHERE token = %s", $token ) );
	}

	/** Returns a page for a poll, and notes that the node needs no earlier writes. */
	public static function poll( int $since_ms, int $after ): array|WP_Error {
		update_option( 'stockraft_polled_from_ms', $since_ms, false );
		return self::page( $since_ms, $after );
	}

	/** Returns one page of the writes since a time and after a number. `next` is the `after` of the next page. */
	public static function page( int $since_ms, int $after ): array|WP_Error {
		global $wpdb;
		$now_ms = Client::now_ms();
		$rows   = $wpdb->get_results( $wpdb->prepare( "SELECT * FROM {$wpdb->prefix}stockraft_writes WHERE at_ms >= %d AND number > %d AND new_units IS NOT NULL ORDER BY number LIMIT %d", $since_ms, $after, self::PAGE ) );
		if ( $wpdb->last_error ) {
			self::maintain( false );
			return new WP_Error( 'stockraft_log_unreadable', __( 'The log of stock changes cannot be read.', 'stockraft' ), array( 'status' => 500 ) );
		}
		// The node would record these writes at once, and an increase would then hide a deleted decrease.
		$withheld = self::has_gap() ? array( Origin::PERSON, Origin::IMPORT ) : array();
		$write    = static fn ( object $row ): array => array(
			'number'  => (int) $row->number,
			'token'   => $row->token,
			'listing' => (int) $row->listing,
			'old'     => (int) $row->old_units,
			'new'     => (int) $row->new_units,
			'origin'  => in_array( $row->origin, $withheld, true ) ? Origin::UNKNOWN : $row->origin,
			'at_ms'   => (int) $row->at_ms,
		);
		return array(
			'writes' => array_map( $write, $rows ),
			'next'   => count( $rows ) < self::PAGE ? null : (int) end( $rows )->number,
			'now_ms' => $now_ms,
		);
	}

	/** Deletes the writes beyond the row limit, and notes the time of the newest one. */
	private static function delete_overflow(): void {
		global $wpdb;
		$last  = (int) $wpdb->get_var( "SELECT MAX(number) FROM {$wpdb->prefix}stockraft_writes" ) - self::ROWS_MAX;
		$at_ms = $wpdb->get_var( $wpdb->prepare( "SELECT MAX(at_ms) FROM {$wpdb->prefix}stockraft_writes WHERE number <= %d", $last ) );
		if ( $at_ms ) {
			update_option( 'stockraft_overflow_ms', $at_ms, false );
			$wpdb->query( $wpdb->prepare( "DELETE FROM {$wpdb->prefix}stockraft_writes WHERE number <= %d", $last ) );
		}
	}

	/** Returns true if an overflow has deleted writes that the node may not have read. The node itself detects expired writes. */
	private static function has_gap(): bool {
		return (int) get_option( 'stockraft_overflow_ms', -1 ) >= (int) get_option( 'stockraft_polled_from_ms' );
	}

	/** Creates the table unless it exists. Returns false on failure. */
	private static function create(): bool {
		global $wpdb;
		return false !== $wpdb->query(
			"CREATE TABLE IF NOT EXISTS {$wpdb->prefix}stockraft_writes (
				number BIGINT UNSIGNED NOT NULL AUTO_INCREMENT PRIMARY KEY,
				token CHAR(32) NOT NULL UNIQUE,
				listing BIGINT UNSIGNED NOT NULL,
				origin VARCHAR(16) NOT NULL,
				at_ms BIGINT NOT NULL,
				old_units BIGINT,
				new_units BIGINT,
				KEY at_ms (at_ms)
			)"
		);
	}
}
