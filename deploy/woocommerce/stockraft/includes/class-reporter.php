<?php
/**
 * Reports of orders, stock writes, products and the plugin's status.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

use Throwable;
use WC_Order;

defined( 'ABSPATH' ) || exit;

/** Collects the changes of a request, and reports them after the page is sent. The node's polls find whatever is lost. */
final class Reporter {

	/** The most orders, products and releases that one request reports, each. */
	private const CHANGES_MAX = 100;

	/** The time after which a request starts no further report, and frees its PHP worker. */
	private const FLUSH_MS = 10000;

	/** Less than a minute, so that the node's polls alone trigger a status each minute. */
	private const STATUS_S = 50;

	/** The time for which a lost event makes the node poll often. */
	private const LOST_S = 600;

	/**
	 * The Unix milliseconds of each change, by kind and id. The kinds are sent in this order.
	 *
	 * @var array<string, array<int, int>>
	 */
	private array $changes = array(
		'release' => array(),
		'order'   => array(),
		'write'   => array(),
		'product' => array(),
	);

	/** True if a change of this request was not reported. */
	private bool $is_incomplete = false;

	/**
	 * Takes the facts about the server.
	 *
	 * @param Client      $client   The client.
	 * @param string|null $finisher The result of finisher().
	 * @param bool        $is_cli   True if no page waits for this process.
	 */
	public function __construct( private Client $client, private ?string $finisher, private bool $is_cli ) {
	}

	/** Names the function that sends the page while PHP continues. Apache's PHP module has none. */
	public static function finisher(): ?string {
		return array_values( array_filter( array( 'fastcgi_finish_request', 'litespeed_finish_request' ), 'function_exists' ) )[0] ?? null;
	}

	/** Reports that the protection is switched off on purpose. */
	public static function sign_off(): void {
		$client = Client::paired();
		if ( $client ) {
			$client->status( false, false );
			delete_transient( 'stockraft_status_sent' );
		}
		/** Fires when the plugin must send nothing more in this request. */
		do_action( 'stockraft_signed_off' );
	}

	/** Adds the hooks. The flush runs last, after WooCommerce has saved the buyer's session. */
	public function register(): void {
		add_action( 'shutdown', array( $this, 'flush' ), PHP_INT_MAX );
		add_action( 'woocommerce_order_status_failed', array( $this, 'release' ) );
		add_action( 'woocommerce_order_status_pending_to_cancelled', array( $this, 'release' ) );
		add_action( 'stockraft_write_logged', array( $this, 'note_write' ), 10, 2 );
		if ( ! $this->finisher && ! $this->is_cli ) {
			return;
		}
		foreach ( array( 'new_order', 'update_order', 'order_refunded', 'trash_order', 'untrash_order' ) as $hook ) {
			add_action( "woocommerce_$hook", fn ( mixed $id ) => $this->note( 'order', $id ) );
		}
		// The node knows its own pushes.
		if ( ! str_starts_with( wc_get_user_agent(), 'stockraft/' ) ) {
			foreach ( array( 'new_product', 'update_product', 'new_product_variation', 'update_product_variation' ) as $hook ) {
				add_action( "woocommerce_$hook", fn ( mixed $id ) => $this->note( 'product', $id ) );
			}
		}
		foreach ( array( 'trashed_post', 'untrashed_post', 'before_delete_post' ) as $hook ) {
			add_action( $hook, array( $this, 'note_post' ) );
		}
	}

	/** Queues the release of an order's hold. It has the time of its cause, so that it cannot end the hold of a quick retry. */
	public function release( int $order_id ): void {
		$this->note( 'release', $order_id );
	}

	/** Queues the log from this request's first edit on. Other writes can wait for a poll. */
	public function note_write( int $number, string $origin ): void {
		if ( ! $this->changes['write'] && ! in_array( $origin, array( Origin::ORDER, Origin::STOCKRAFT ), true ) ) {
			$this->note( 'write', $number );
		}
	}

	/** Counts a checkout that proceeded without a response, and makes the status due. */
	public function count_unchecked(): void {
		update_option( 'stockraft_unchecked', (int) get_option( 'stockraft_unchecked' ) + 1, false );
		$this->make_status_due();
	}

	/** Queues a product or an order that is trashed, restored or deleted as a post. */
	public function note_post( mixed $id ): void {
		$type = get_post_type( $id );
		if ( 'shop_order' === $type ) {
			$this->note( 'order', $id );
		} elseif ( in_array( $type, array( 'product', 'product_variation' ), true ) ) {
			$this->note( 'product', $id );
		}
	}

	/** Sends the page, then the changes, then the status if it is due. */
	public function flush(): void {
		if ( did_action( 'stockraft_signed_off' ) || ! ( array_filter( $this->changes ) || $this->is_status_due() ) ) {
			return;
		}
		if ( $this->finisher ) {
			ignore_user_abort( true );
			// An open PHP session would block the buyer's next page.
			if ( function_exists( 'session_write_close' ) ) {
				session_write_close();
			}
			( $this->finisher )();
		}
		$this->send_changes();
		if ( $this->is_incomplete ) {
			set_transient( 'stockraft_event_lost', 1, self::LOST_S );
			$this->make_status_due();
		}
		if ( $this->is_status_due() ) {
			set_transient( 'stockraft_status_sent', 'unconfirmed', self::STATUS_S );
			if ( ! is_wp_error( $this->client->status( true, $this->finisher && ! get_transient( 'stockraft_event_lost' ) ) ) ) {
				set_transient( 'stockraft_status_sent', 'confirmed', self::STATUS_S );
			}
		}
	}

	/** Queues a change. Other plugins fire these hooks too, so the id may be anything. */
	private function note( string $kind, mixed $id ): void {
		if ( ! is_numeric( $id ) ) {
			return;
		}
		if ( isset( $this->changes[ $kind ][ $id ] ) || count( $this->changes[ $kind ] ) < self::CHANGES_MAX ) {
			$this->changes[ $kind ][ (int) $id ] = Client::now_ms();
		} else {
			$this->is_incomplete = true;
		}
	}

	/** Brings the next status forward, unless the last one failed or is under way: an outage must not tie up PHP workers. */
	private function make_status_due(): void {
		if ( 'confirmed' === get_transient( 'stockraft_status_sent' ) ) {
			delete_transient( 'stockraft_status_sent' );
		}
	}

	/** Returns true if this request sends the status. Without a finisher only admin pages and calls of the REST API do, such as polls. */
	private function is_status_due(): bool {
		$may_wait = $this->finisher || did_action( 'admin_notices' ) || did_filter( 'woocommerce_rest_check_permissions' );
		return $may_wait && ! $this->is_cli && ! get_transient( 'stockraft_status_sent' ) && false === get_transient( 'stockraft_reports_paused' );
	}

	/** Sends the queued changes until the time is over. */
	private function send_changes(): void {
		$deadline = Client::now_ms() + self::FLUSH_MS;
		foreach ( array_keys( $this->changes ) as $kind ) {
			foreach ( $this->changes[ $kind ] as $id => $at_ms ) {
				try {
					$is_done = Client::now_ms() < $deadline && match ( $kind ) {
						'release' => $this->send_release( $id, $at_ms ),
						'order'   => $this->send_order( $id ),
						'write'   => $this->send_writes( $id, $deadline ),
						'product' => $this->send_product( $id ),
					};
				} catch ( Throwable $error ) {
					// Filters of other plugins run while a body is built.
					wc_get_logger()->error( "Could not report $kind $id: {$error->getMessage()}", array( 'source' => 'stockraft' ) );
					$is_done = false;
				}
				$this->is_incomplete = $this->is_incomplete || ! $is_done;
			}
		}
	}

	/** Releases a hold, unless the order was paid after all. Returns false on failure. */
	private function send_release( int $id, int $at_ms ): bool {
		$order = wc_get_order( $id );
		if ( $order && ! $order->has_status( array( ...Checkout::UNPAID, 'cancelled' ) ) ) {
			return true;
		}
		$message = array(
			'type'  => 'release',
			'at_ms' => $at_ms,
			'order' => (string) $id,
		);
		return ! is_wp_error( $this->client->report( $message ) );
	}

	/** Reports an order, unless it is a draft. Returns false on failure. */
	private function send_order( int $id ): bool {
		$order = wc_get_order( $id );
		if ( ! $order instanceof WC_Order || 'shop_order' !== $order->get_type() || $order->has_status( array( 'checkout-draft', 'auto-draft', 'draft' ) ) ) {
			return true;
		}
		// The order explains the new stock of its products.
		foreach ( $order->get_items() as $item ) {
			unset( $this->changes['product'][ $item->get_product_id() ], $this->changes['product'][ $item->get_variation_id() ] );
		}
		// A copy of another channel's order would count twice without its number. Polls read orders until the keys are known.
		$keys = get_option( 'stockraft_original_keys' );
		return is_array( $keys ) && $this->send_event( 'order', $id, $order->has_status( 'trash' ) ? null : Payload::order( $order, $keys ) );
	}

	/** Reports the log from a number on. The table omits writes that were rolled back. Returns false on failure. */
	private function send_writes( int $first, int $deadline ): bool {
		for ( $after = $first - 1; null !== $after; $after = $page['next'] ) {
			$page = Write_Log::page( 0, $after );
			if ( Client::now_ms() >= $deadline || is_wp_error( $page ) || is_wp_error( $this->client->report( $page, 'stock.written' ) ) ) {
				return false;
			}
		}
		return true;
	}

	/** Reports a product, unless it is a placeholder of the editor or the importer. Returns false on failure. */
	private function send_product( int $id ): bool {
		$status = get_post_status( $id );
		if ( in_array( $status, array( 'auto-draft', 'importing' ), true ) ) {
			return true;
		}
		return $this->send_event( 'product', $id, $status && 'trash' !== $status ? Payload::product( wc_get_product( $id ) ) : null );
	}

	/** Sends an update, or a deletion if there are no fields. Returns false on failure. */
	private function send_event( string $kind, int $id, ?array $fields ): bool {
		return ! is_wp_error( $this->client->report( $fields ?? array( 'id' => $id ), null === $fields ? "$kind.deleted" : "$kind.updated" ) );
	}
}
