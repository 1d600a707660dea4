<?php
/**
 * The link between this shop and its channel.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

defined( 'ABSPATH' ) || exit;

/** The contents of a pairing code. */
final class Pairing {

	private const URLS_MAX = 32;

	/** The time between two attempts to resume at a new address. */
	private const RESUME_S = 20;

	/**
	 * Takes checked values.
	 *
	 * @param string   $channel The channel's name.
	 * @param string   $key     The signing key, as bytes.
	 * @param string[] $urls    The checkout endpoints; at least one.
	 */
	private function __construct( public string $channel, private string $key, public array $urls ) {
	}

	/** Parses a pairing code. Returns null if it is malformed. */
	public static function parse( string $code ): ?self {
		$fields  = json_decode( (string) base64_decode( $code, true ), true );
		$channel = $fields['channel'] ?? null;
		$secret  = $fields['secret'] ?? null;
		if ( ! is_string( $channel ) || ! is_string( $secret ) || ! str_starts_with( $secret, 'whsec_' ) ) {
			return null;
		}
		$key  = base64_decode( substr( $secret, strlen( 'whsec_' ) ), true );
		$urls = self::valid_urls( $fields['urls'] ?? null );
		return $key && $urls ? new self( $channel, $key, $urls ) : null;
	}

	/**
	 * Picks the web addresses from a decoded JSON list.
	 *
	 * @return string[]
	 */
	public static function valid_urls( mixed $urls ): array {
		$is_url = static fn ( mixed $url ): bool => is_string( $url ) && preg_match( '#^https?://\S+$#D', $url );
		return is_array( $urls ) ? array_slice( array_filter( array_values( $urls ), $is_url ), 0, self::URLS_MAX ) : array();
	}

	/** Returns true if requests to an address are encrypted, or stay in a private network. */
	public static function is_secure( string $url ): bool {
		$host       = trim( (string) wp_parse_url( $url, PHP_URL_HOST ), '[]' );
		$is_private = filter_var( $host, FILTER_VALIDATE_IP )
			? ! filter_var( $host, FILTER_VALIDATE_IP, FILTER_FLAG_NO_PRIV_RANGE | FILTER_FLAG_NO_RES_RANGE )
			: preg_match( '/^[^.]+$|\.(internal|local)$/iD', $host );
		return $is_private || str_starts_with( $url, 'https://' );
	}

	/** Returns the stored pairing, unless this site is a copy. A copy may prove to be the moved shop when the request ends. */
	public static function load(): ?self {
		if ( self::is_copy() ) {
			add_action( 'shutdown', array( self::class, 'resume' ) );
			return null;
		}
		return self::parse( (string) get_option( 'stockraft_code' ) );
	}

	/** Moves the pairing to this address, if a node has called it with a valid key and accepts it as the channel's. */
	public static function resume(): void {
		$code    = (string) get_option( 'stockraft_code' );
		$pairing = self::parse( $code );
		$is_node = function_exists( 'wc_get_user_agent' ) && str_starts_with( wc_get_user_agent(), 'stockraft/' );
		if ( ! $pairing || ! $is_node || ! current_user_can( 'manage_woocommerce' ) || get_transient( 'stockraft_status_sent' ) ) {
			return;
		}
		set_transient( 'stockraft_status_sent', 'unconfirmed', self::RESUME_S );
		if ( ! is_wp_error( ( new Client( $pairing ) )->status( true, false ) ) ) {
			self::save( $code );
		}
	}

	/** Stores a pairing code for this site's address. */
	public static function save( string $code ): void {
		update_option( 'stockraft_code', $code, true );
		update_option( 'stockraft_site', self::site_hash(), true );
	}

	/** Returns true if the site was paired under another address, as a staging copy was. */
	public static function is_copy(): bool {
		return self::site_hash() !== get_option( 'stockraft_site', self::site_hash() );
	}

	/** Deletes the pairing, and all other options and transients of the plugin. */
	public static function erase(): void {
		foreach ( array( 'code', 'site', 'timeout_ms', 'latencies', 'unchecked', 'failures', 'original_keys', 'logs_writes', 'overflow_ms', 'polled_from_ms' ) as $name ) {
			delete_option( "stockraft_$name" );
		}
		foreach ( array( 'held_edits', 'holds_paused', 'reports_paused', 'status_sent', 'event_lost' ) as $name ) {
			delete_transient( "stockraft_$name" );
		}
	}

	/** Returns the signature of a request, as in Standard Webhooks. */
	public function sign( string $id, int $timestamp, string $body ): string {
		return 'v1,' . base64_encode( hash_hmac( 'sha256', "$id.$timestamp.$body", $this->key, true ) );
	}

	/** Hashes the site's address, because tools that copy a site replace it throughout the database. */
	private static function site_hash(): string {
		return hash( 'sha256', (string) preg_replace( '#^https?://(www\.)?|/$#', '', (string) get_option( 'home' ) ) );
	}
}
