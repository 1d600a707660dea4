<?php
/**
 * Requests to the nodes.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

use CurlHandle;
use WP_Error;

defined( 'ABSPATH' ) || exit;

/** Sends signed requests to the nearest node that responds, within a time limit. */
final class Client {

	/** The version in the plugin's header. */
	private const VERSION = '1.1.0';

	/** The consecutive failed statuses after which the connection counts as lost. A node's restart causes fewer. */
	private const LOST_AFTER = 3;

	/** The default limit of a checkout. It outlasts the election of a leader, which begins after about 2 seconds. */
	private const TIMEOUT_MS = 5000;

	/** The time limit of requests for which no buyer waits. */
	private const REPORT_TIMEOUT_MS = 5000;

	private const PAUSE_S = 30;

	/** The wait before all nodes are asked again, while they elect a leader. */
	private const RETRY_MS = 100;

	/** The latency of an address that has failed, or was never measured. */
	private const UNKNOWN_MS = 60000;

	/** Statuses that concern one request. They start no pause, or one odd cart could switch off the protection. */
	private const REJECTED = array( 400, 413, 422 );

	/** Takes a pairing, which need not be stored yet. */
	public function __construct( public Pairing $pairing ) {
	}

	/** Returns a client if this site is paired. */
	public static function paired(): ?self {
		$pairing = Pairing::load();
		return $pairing ? new self( $pairing ) : null;
	}

	/** Returns the Unix time in milliseconds. */
	public static function now_ms(): int {
		return (int) ( microtime( true ) * 1000 );
	}

	/** Returns the longest time that a checkout waits. */
	public static function timeout_ms(): int {
		return (int) get_option( 'stockraft_timeout_ms', self::TIMEOUT_MS );
	}

	/** Returns true if several statuses have failed since the last accepted one. */
	public static function is_lost(): bool {
		return (int) get_option( 'stockraft_failures' ) >= self::LOST_AFTER;
	}

	/**
	 * Requests a hold. After an outage, further holds fail at once for a while.
	 *
	 * @param array<string, mixed> $message The request.
	 */
	public function hold( array $message ): array|WP_Error {
		return $this->unless_paused( 'stockraft_holds_paused', fn () => $this->send( $message, self::timeout_ms() ) );
	}

	/**
	 * Sends a release or an event. Reports have a pause of their own: a node without a majority still stores events.
	 *
	 * @param array<string, mixed> $message The request.
	 * @param string               $topic   The webhook topic of an event.
	 */
	public function report( array $message, string $topic = '' ): array|WP_Error {
		return $this->unless_paused( 'stockraft_reports_paused', fn () => $this->send( $message, self::REPORT_TIMEOUT_MS, $topic ) );
	}

	/** Sends the plugin's status, and learns the current addresses and keys. A random address is tried first, so that all get measured. */
	public function status( bool $active, bool $events ): array|WP_Error {
		$message  = array(
			'type'           => 'status',
			'at_ms'          => self::now_ms(),
			'active'         => $active,
			'events'         => $events,
			'unchecked'      => (int) get_option( 'stockraft_unchecked' ),
			'plugin_version' => self::VERSION,
		);
		$response = $this->send( $message, self::REPORT_TIMEOUT_MS, '', array_rand( $this->latencies() ) );
		if ( is_wp_error( $response ) ) {
			update_option( 'stockraft_failures', (int) get_option( 'stockraft_failures' ) + 1, false );
			return $response;
		}
		Held_Edits::store( $response['held_edits'] ?? null );
		delete_option( 'stockraft_failures' );
		Write_Log::maintain( true === ( $response['reads_writes'] ?? false ) );
		$urls = array_merge( $this->pairing->urls, Pairing::valid_urls( $response['urls'] ?? null ) );
		$all  = array_fill_keys( $urls, self::UNKNOWN_MS );
		update_option( 'stockraft_latencies', array_intersect_key( $this->latencies(), $all ) + $all, false );
		if ( is_array( $response['original_keys'] ?? null ) ) {
			update_option( 'stockraft_original_keys', $response['original_keys'], false );
		}
		return $response;
	}

	/**
	 * Returns the milliseconds of each known address, the fastest first.
	 *
	 * @return array<string, int>
	 */
	public function latencies(): array {
		$latencies = get_option( 'stockraft_latencies', array() ) + array_fill_keys( $this->pairing->urls, self::UNKNOWN_MS );
		asort( $latencies );
		return $latencies;
	}

	/** Makes a request unless the transient exists. An outage sets the transient to its reason. */
	private function unless_paused( string $transient, callable $request ): array|WP_Error {
		$reason = get_transient( $transient );
		if ( false !== $reason ) {
			return new WP_Error( 'paused', $reason );
		}
		$response = $request();
		if ( is_wp_error( $response ) && ! in_array( $response->get_error_code(), self::REJECTED, true ) ) {
			set_transient( $transient, $response->get_error_message(), self::PAUSE_S );
		}
		return $response;
	}

	/**
	 * Tries the addresses in turn. Each but the last gets half of the remaining time.
	 *
	 * @param array<string, mixed> $message    The request.
	 * @param int                  $timeout_ms The limit for all attempts together.
	 * @param string               $topic      The webhook topic of an event.
	 * @param string|null          $probe      An address to try first and to measure.
	 */
	private function send( array $message, int $timeout_ms, string $topic = '', ?string $probe = null ): array|WP_Error {
		$urls     = array_unique( array_merge( (array) $probe, array_keys( $this->latencies() ) ) );
		$body     = (string) wp_json_encode( $message );
		$deadline = self::now_ms() + $timeout_ms;
		do {
			$url      = array_shift( $urls );
			$started  = self::now_ms();
			$response = $this->post( $url, $body, $topic, max( 1, intdiv( $deadline - $started, $urls ? 2 : 1 ) ) );
			if ( ! is_wp_error( $response ) ) {
				if ( $url === $probe ) {
					$this->record_latency( $url, self::now_ms() - $started );
				}
				break;
			}
			if ( in_array( $response->get_error_code(), self::REJECTED, true ) ) {
				break;
			}
			$this->record_latency( $url, self::UNKNOWN_MS );
			if ( 503 === $response->get_error_code() && self::now_ms() + 2 * self::RETRY_MS < $deadline ) {
				$urls[] = $url;
				usleep( intdiv( self::RETRY_MS * 1000, count( $urls ) ) );
			}
		} while ( $urls && self::now_ms() < $deadline );
		return $response;
	}

	/** Stores the latency of an address, behind those that are as fast. */
	private function record_latency( string $url, int $latency_ms ): void {
		$entry = array( $url => $latency_ms );
		update_option( 'stockraft_latencies', array_diff_key( $this->latencies(), $entry ) + $entry, false );
	}

	/** Makes one attempt. The code of an error is the HTTP status, if there is one. */
	private function post( string $url, string $body, string $topic, int $timeout_ms ): array|WP_Error {
		// WordPress raises a timeout to one second. Shorter ones need cURL without signals.
		$set_timeout = static function ( CurlHandle $handle ) use ( $timeout_ms ): void {
			// phpcs:disable WordPress.WP.AlternativeFunctions.curl_curl_setopt -- WordPress.org allows it in the hook http_api_curl.
			curl_setopt( $handle, CURLOPT_NOSIGNAL, true );
			curl_setopt( $handle, CURLOPT_TIMEOUT_MS, $timeout_ms );
			// phpcs:enable
		};
		add_action( 'http_api_curl', $set_timeout, PHP_INT_MAX );
		// Nodes may have private addresses and any port, which wp_safe_remote_post() refuses.
		$response = wp_remote_post(
			$topic ? "$url/events" : $url,
			array(
				'body'                => $body,
				'headers'             => $this->headers( $body, $topic ),
				'timeout'             => $timeout_ms / 1000,
				'redirection'         => 0,
				'limit_response_size' => MB_IN_BYTES,
			)
		);
		remove_action( 'http_api_curl', $set_timeout, PHP_INT_MAX );
		if ( is_wp_error( $response ) ) {
			return $response;
		}
		$status = (int) wp_remote_retrieve_response_code( $response );
		$fields = json_decode( wp_remote_retrieve_body( $response ), true );
		if ( 2 === intdiv( $status, 100 ) && isset( $fields[ $topic ? 'accepted' : 'result' ] ) ) {
			return $fields;
		}
		/* translators: 1: a web address, 2: an HTTP status */
		$unexpected = sprintf( __( '%1$s gave an unexpected response (HTTP %2$d).', 'stockraft' ), $url, $status );
		return new WP_Error( $status, is_string( $fields['error'] ?? null ) ? $fields['error'] : $unexpected );
	}

	/**
	 * Returns the headers of a request.
	 *
	 * @return array<string, string>
	 */
	private function headers( string $body, string $topic ): array {
		$id  = bin2hex( random_bytes( 16 ) );
		$now = time();
		return array_filter(
			array(
				'content-type'             => 'application/json',
				'webhook-id'               => $id,
				'webhook-timestamp'        => (string) $now,
				'webhook-signature'        => $this->pairing->sign( $id, $now, $body ),
				'x-wc-webhook-source'      => get_option( 'home' ) . '/',
				'x-wc-webhook-topic'       => $topic,
				'x-wc-webhook-delivery-id' => $id,
			)
		);
	}
}
