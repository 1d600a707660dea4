<?php
/**
 * The check before each payment.
 *
 * @package Stockraft
 */

declare(strict_types=1);

namespace Stockraft;

use Automattic\WooCommerce\StoreApi\Exceptions\RouteException;
use Exception;
use WC_Order;
use WC_Order_Item_Product;
use WP_REST_Request;
use WP_REST_Response;

defined( 'ABSPATH' ) || exit;

/** Holds an order's units before its payment. Only an explicit refusal stops a sale. */
final class Checkout {

	/** The statuses from which an order is paid. */
	public const UNPAID = array( 'pending', 'failed', 'checkout-draft' );

	/**
	 * The orders that this request has made pending, with the status to which a refusal returns them.
	 *
	 * @var array<int, string>
	 */
	private array $former_statuses = array();

	/** The order that this request is paying. */
	private ?int $paying = null;

	/** Takes the client for holds, and the reporter for releases. */
	public function __construct( private Client $client, private Reporter $reporter ) {
	}

	/** Adds the hooks. The checks run early, before other plugins act on the order. */
	public function register(): void {
		add_action( 'woocommerce_store_api_checkout_order_processed', array( $this, 'check_block' ), 1 );
		add_action( 'woocommerce_checkout_order_processed', array( $this, 'check_classic' ), 1 );
		add_action( 'woocommerce_before_pay_action', array( $this, 'check_pay_page' ), 1 );
		add_action( 'woocommerce_checkout_order_exception', array( $this, 'abandon' ) );
		add_action( 'woocommerce_new_order', fn ( int $id ) => $this->former_statuses[ $id ] = 'checkout-draft' );
		add_action( 'woocommerce_order_status_failed_to_pending', fn ( int $id ) => $this->former_statuses[ $id ] = 'failed' );
		add_filter( 'woocommerce_add_error', array( $this, 'release_on_error' ) );
		add_filter( 'rest_request_after_callbacks', array( $this, 'release_on_rest_error' ), 10, 3 );
	}

	/**
	 * Checks a payment through the Store API: the block checkout, or an existing order.
	 *
	 * @throws RouteException If the stock is gone.
	 */
	public function check_block( WC_Order $order ): void {
		$refusal = $this->hold( $order );
		if ( $refusal ) {
			throw new RouteException( 'woocommerce_rest_product_out_of_stock', esc_html( $refusal ), 409 );
		}
	}

	/**
	 * Checks the classic checkout.
	 *
	 * @throws Exception If the stock is gone.
	 */
	public function check_classic( mixed $order_id ): void {
		$order   = wc_get_order( $order_id );
		$refusal = $order instanceof WC_Order ? $this->hold( $order ) : null;
		if ( $refusal ) {
			throw new Exception( esc_html( $refusal ) );
		}
	}

	/** Checks the page "Pay for order". WooCommerce catches no exception here, but an error notice stops the payment. */
	public function check_pay_page( WC_Order $order ): void {
		$refusal = $this->hold( $order );
		if ( $refusal ) {
			wc_add_notice( esc_html( $refusal ), 'error' );
		}
	}

	/** Withdraws an order that the classic checkout has refused itself. Left pending, it would hold units on all channels. */
	public function abandon( WC_Order $order ): void {
		if ( isset( $this->former_statuses[ $order->get_id() ] ) ) {
			$this->withdraw( $order );
			$this->reporter->release( $order->get_id() );
		}
	}

	/** Releases the hold when the buyer gets an error, since not every gateway marks the order as failed. */
	public function release_on_error( mixed $error ): mixed {
		if ( $this->paying ) {
			$this->reporter->release( $this->paying );
		}
		return $error;
	}

	/** Releases the hold when the Store API responds with an error. */
	public function release_on_rest_error( mixed $response, mixed $handler, WP_REST_Request $request ): mixed {
		$is_error = $response instanceof WP_REST_Response && $response->is_error();
		return $is_error && str_starts_with( $request->get_route(), '/wc/store/' ) ? $this->release_on_error( $response ) : $response;
	}

	/** Requests the hold. Returns the message for the buyer if it is refused. */
	private function hold( WC_Order $order ): ?string {
		$lines = $order->has_status( self::UNPAID ) ? self::lines( $order ) : array();
		if ( ! $lines ) {
			return null;
		}
		/** This filter is documented in WooCommerce's ReserveStock.php. */
		$minutes  = (int) apply_filters( 'woocommerce_order_hold_stock_minutes', (int) get_option( 'woocommerce_hold_stock_minutes', 60 ), $order );
		$message  = array(
			'type'   => 'hold',
			'at_ms'  => Client::now_ms(),
			'order'  => (string) $order->get_id(),
			'hold_s' => min( max( 0, $minutes ) * MINUTE_IN_SECONDS, MONTH_IN_SECONDS ),
			'lines'  => $lines,
		);
		$response = $this->client->hold( array_filter( $message ) );
		if ( is_wp_error( $response ) ) {
			$this->reporter->count_unchecked();
		} elseif ( 'refused' === $response['result'] ) {
			$this->withdraw( $order );
			return self::refusal( $order, $response['lacking'][0] ?? null );
		} elseif ( 'held' === $response['result'] && ! $order->has_status( 'pending' ) ) {
			// An order that is saved as failed again would lose its hold. The block checkout makes the same change.
			$order->update_status( 'pending' );
		}
		$this->paying = $order->get_id();
		return null;
	}

	/**
	 * Returns one line for each listing with managed stock. A part of a unit takes a whole one.
	 *
	 * @return array<array{listing: string, quantity: int, backorder: bool, sku?: string}>
	 */
	private static function lines( WC_Order $order ): array {
		$lines = array();
		foreach ( $order->get_items() as $item ) {
			$product = $item instanceof WC_Order_Item_Product ? $item->get_product() : null;
			if ( $product && $product->managing_stock() && $item->get_quantity() > 0 ) {
				$id           = $product->get_id();
				$sku          = (string) $product->get_sku();
				$lines[ $id ] = array(
					'listing'   => (string) $id,
					'quantity'  => ( $lines[ $id ]['quantity'] ?? 0 ) + (int) ceil( (float) $item->get_quantity() ),
					'backorder' => (bool) $product->backorders_allowed(),
				) + ( '' === $sku ? array() : array( 'sku' => $sku ) );
			}
		}
		return array_values( $lines );
	}

	/** Frees the stock and the coupons of a refused order. A new order becomes a draft, which WooCommerce deletes after a day. */
	private function withdraw( WC_Order $order ): void {
		wc_release_stock_for_order( $order );
		$status = $this->former_statuses[ $order->get_id() ] ?? null;
		if ( $status ) {
			$order->update_status( $status );
			// WooCommerce has counted the coupons of the pending order as used, and does not take that back for a draft.
			$with_draft = static fn ( array $statuses ): array => array_merge( $statuses, array( 'checkout-draft' ) );
			add_filter( 'woocommerce_update_coupon_usage_invalid_statuses', $with_draft );
			wc_update_coupon_usage_counts( $order->get_id() );
			remove_filter( 'woocommerce_update_coupon_usage_invalid_statuses', $with_draft );
		}
	}

	/** Returns the message of WooCommerce's own stock check. Its text domain has the translations. */
	private static function refusal( WC_Order $order, mixed $lacking ): string {
		$product   = wc_get_product( (int) ( $lacking['listing'] ?? 0 ) );
		$name      = $product ? $product->get_name() : current( $order->get_items() )->get_name();
		$available = (int) ( $lacking['available'] ?? 0 );
		// phpcs:disable WordPress.WP.I18n.TextDomainMismatch -- Buyers need WooCommerce's translations of its own messages.
		$format = $available > 0
			/* translators: 1: product name, 2: quantity in stock */
			? __( 'Sorry, we do not have enough "%1$s" in stock to fulfill your order (%2$s available). We apologize for any inconvenience caused.', 'woocommerce' )
			/* translators: %s: product name */
			: __( 'Sorry, "%s" is not in stock. Please edit your cart and try again. We apologize for any inconvenience caused.', 'woocommerce' );
		// phpcs:enable
		return sprintf( $format, $name, $available );
	}
}
