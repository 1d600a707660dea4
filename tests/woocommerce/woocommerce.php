<?php
/** The parts of WooCommerce that the plugin uses, in memory. They follow its release 10.5. */

final class RouteException extends Exception {
	public function __construct( string $error_code, string $message, int $status ) { parent::__construct( $message, $status ); }
}
class_alias( RouteException::class, 'Automattic\WooCommerce\StoreApi\Exceptions\RouteException' );

final class WC_REST_Exception extends Exception {
	public function __construct( string $error_code, string $message, int $status ) { parent::__construct( $error_code, $status ); }
}

final class FeaturesUtil {
	public static function declare_compatibility( string $feature ) { do_action( "compatible_$feature" ); }
}
class_alias( FeaturesUtil::class, 'Automattic\WooCommerce\Utilities\FeaturesUtil' );

abstract class WC_Data {
	public function get_id() { return $this->id; }
}

final class WC_Product extends WC_Data {
	public string $status = 'publish';
	public int $stock     = 1;
	public function __construct( public int $id, private string $sku = '', private bool|string $managed = true, private bool $backorders = false ) {
		site()->products[ $id ] = $this;
	}
	public function get_sku() { return $this->sku; }
	public function get_name() { return "<$this->sku>"; }
	public function get_stock_quantity() { return $this->stock; }
	public function managing_stock() { return $this->managed; }
	public function backorders_allowed() { return $this->backorders; }
}

final class WC_Order_Item_Product {
	public function __construct( private int $product_id, private int|float $quantity ) {}
	public function get_product() { return wc_get_product( $this->product_id ); }
	public function get_product_id() { return $this->product_id; }
	public function get_variation_id() { return 0; }
	public function get_quantity() { return $this->quantity; }
	public function get_name() { return $this->get_product()->get_name(); }
}

final class WC_Order extends WC_Data {
	public bool $reserves_stock = true;
	public bool $uses_coupons   = true;
	public function __construct( public int $id, public string $status, private array $lines = array( array( 18, 1 ) ) ) {
		site()->orders[ $id ] = $this;
	}
	public function get_type() { return 'shop_order'; }
	public function get_items() { return array_map( fn ( $line ) => new WC_Order_Item_Product( ...$line ), $this->lines ); }
	public function has_status( array|string $statuses ) { return in_array( $this->status, (array) $statuses, true ); }
	public function update_status( string $status ) {
		[ $former, $this->status ] = array( $this->status, $status );
		do_action( 'checkout-draft' === $former ? 'woocommerce_new_order' : 'woocommerce_update_order', $this->id, $this );
		do_action( "woocommerce_order_status_$status", $this->id, $this );
		do_action( "woocommerce_order_status_{$former}_to_$status", $this->id, $this );
	}
}

final class WC_REST_Orders_Controller {
	public function prepare_object_for_response( WC_Order $order ) {
		$response = new WP_REST_Response( array( 'id' => $order->id, 'status' => $order->status, 'billing' => 'Ada' ) );
		return apply_filters( 'woocommerce_rest_prepare_shop_order_object', $response );
	}
}

final class WC_REST_Products_Controller {
	public function prepare_object_for_response( WC_Product $product ) { return new WP_REST_Response( array( 'id' => $product->id ) ); }
}

final class WC_Logger {
	public function error( string $message ) { site()->notices['log'][] = $message; }
}

function wc_get_order( int $id ) { return site()->orders[ $id ] ?? false; }
function wc_get_product( int $id ) { return site()->products[ $id ] ?? false; }
function wc_update_product_stock( WC_Product $product, int $units, string $operation = 'set' ) {
	$value = sprintf( 'set' === $operation ? '%f' : 'meta_value %+f', $units );
	$sql   = "UPDATE wp_postmeta SET meta_value = $value WHERE post_id = $product->id AND meta_key='_stock'";
	if ( apply_filters( 'woocommerce_update_product_stock_query', $sql, $product->id, $units, $operation ) ) {
		$product->stock = ( 'set' === $operation ? 0 : $product->stock ) + $units;
	}
}
function wc_reduce_stock_levels() { wc_update_product_stock( wc_get_product( 18 ), -1, 'increase' ); }
function wc_get_user_agent() { return site()->agent; }
function wc_get_logger() { return new WC_Logger(); }
function wc_add_notice( string $message, string $type ) { site()->notices[ $type ][] = apply_filters( "woocommerce_add_$type", $message ); }
function wc_release_stock_for_order( WC_Order $order ) { $order->reserves_stock = false; }
function wc_update_coupon_usage_counts( int $id ) {
	$invalid = apply_filters( 'woocommerce_update_coupon_usage_invalid_statuses', array( 'cancelled', 'failed', 'trash' ) );

	wc_get_order( $id )->uses_coupons = ! wc_get_order( $id )->has_status( $invalid );
}
